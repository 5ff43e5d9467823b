// Any bytes as a Bloom filter's records, as the header of BF.LOADCHUNK and as its RDB value.
// Whatever is accepted can be used, undone, and copied by its pieces.
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "rdb/byte_reader.h"
#include "types/bloom/dump_formats.h"
#include "types/bloom/filter.h"

namespace quoris::types::bloom {
namespace {

// Returns the run that undoes it.
std::string apply_run(Filter& filter, std::string_view run) {
  const store::CollectionLimits limits;
  Breath breath;
  std::string undo;
  QUORIS_ASSERT(are_records(run));
  QUORIS_ASSERT(filter.apply(
      run, {.limits = limits, .breath = breath, .undo = &undo, .undo_bytes_max = ~size_t{0}}));
  return undo;
}

uint64_t hash_of(const Filter& filter) {
  uint64_t hash = 0;
  for (size_t part = 0; part < filter.hash_parts(); ++part) hash += filter.hash({1}, part);
  return hash;
}

void use(Filter& filter) {
  QUORIS_ASSERT(filter.bytes() <= kFilterBytesMax);
  if (filter.layers().empty()) return;
  const std::string header = dump_header(filter);
  const std::unique_ptr<Filter> loaded = load_header(header);
  QUORIS_ASSERT(loaded != nullptr && dump_header(*loaded) == header);
  const auto next = next_layer(filter.options(), filter.layers().back().header.shape);
  QUORIS_ASSERT(!next || next->is_valid());
  if (!filter.layers().back().is_full()) {
    std::string run;
    filter.record_add(ItemHash::of("item"), run);
    apply_run(filter, run);
    QUORIS_ASSERT(filter.contains(ItemHash::of("item")));
  }
  Filter copy;
  const auto cursor = filter.cursor();
  for (bool is_last = false; !is_last;) {
    std::string piece;
    quoris::store::PieceBuffer buffer(piece);
    is_last = cursor->read(filter, 10'000, buffer);
    apply_run(copy, piece);
  }
  QUORIS_ASSERT(hash_of(copy) == hash_of(filter));
}

// Random bytes seldom form a valid layer, so the records meet an existing one.
void try_records(std::string_view bytes) {
  if (!are_records(bytes)) return;
  Filter filter;
  filter.add_layer({.shape = first_layer({}, 4'000, 0.01).value_or(LayerShape())});
  const uint64_t hash = hash_of(filter);
  apply_run(filter, apply_run(filter, bytes));
  QUORIS_ASSERT(hash_of(filter) == hash);
  apply_run(filter, bytes);
  use(filter);
}

// For the same reason the bytes are also tried as differences from a valid header.
void try_header(std::string_view bytes) {
  if (const auto filter = load_header(bytes)) use(*filter);
  Filter valid;
  valid.add_layer({.shape = first_layer({}, 100, 0.01).value_or(LayerShape())});
  std::string header = dump_header(valid);
  for (size_t i = 0; i + 1 < bytes.size(); i += 2) {
    header[static_cast<uint8_t>(bytes[i]) % header.size()] = bytes[i + 1];
  }
  if (const auto filter = load_header(header)) use(*filter);
}

void try_rdb(std::string_view bytes) {
  rdb::ByteReader reader(bytes);
  rdb::ModuleReader in(reader);
  Breath breath;
  store::RecordContent content;
  if (load_rdb(in, kRdbVersion, breath, content) != rdb::Verdict::good) return;
  use(static_cast<Filter&>(*content.large));
}

}  // namespace
}  // namespace quoris::types::bloom

// NOLINTNEXTLINE(readability-identifier-naming): libFuzzer calls it by this name
extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::string_view bytes(reinterpret_cast<const char*>(data), size);
  quoris::types::bloom::try_records(bytes);
  quoris::types::bloom::try_header(bytes);
  quoris::types::bloom::try_rdb(bytes);
  return 0;
}
