#include "search/results/partial.h"

#include <bit>

#include "base/field_codec.h"
#include "search/aggregate/errors.h"
#include "search/results/errors.h"

namespace quoris::search {
namespace {

// An encoding is a format byte, the statistics, the bits of the progress, and then these fields.
constexpr uint8_t kPartialFormat = 1;

template <class AnyPartial, class Visit>
auto visit_partial_fields(AnyPartial& partial, const Visit& visit) {
  auto& counts = partial.counts;
  return visit(partial.total, partial.skipped, partial.earliest_expiry_ms, counts.failures,
               counts.last_id, counts.terms, counts.postings, counts.bytes, counts.term_bytes,
               counts.document_bytes, counts.vector_bytes, counts.pending_vectors,
               counts.is_building, partial.failed_key, partial.failure, partial.blocks);
}

}  // namespace

size_t Partial::memory() const {
  size_t bytes = blocks.capacity() * sizeof(std::string);
  for (const std::string& block : blocks) bytes += block.capacity();
  return bytes;
}

Status require_memory_to_send(const Partial& partial, size_t parts, MemoryAccount& account) {
  if (MemoryCharge(&account).ask((2 + parts) * partial.memory())) return ok();
  return pipeline_errors::no_memory();
}

std::string encode_partial(const Partial& partial) {
  std::string bytes = encode_fields(kPartialFormat);
  append_fields(bytes, encode_statistics(partial.statistics));
  append_fields(bytes, std::bit_cast<uint64_t>(partial.counts.progress));
  visit_partial_fields(partial, [&bytes](const auto&... fields) {
    bytes.reserve(bytes.size() + (fields_size_max(fields) + ...));
    (append_fields(bytes, fields), ...);
  });
  return bytes;
}

Result<Partial> decode_partial(std::string_view bytes) {
  const auto malformed = [] { return Error{Errc::corrupt, request_errors::kBadPartial}; };
  FieldReader reader(bytes);
  const auto read = [&reader](auto&... fields) { return (reader.get(fields) && ...); };
  uint8_t format = 0;
  std::string_view encoded_statistics;
  uint64_t progress = 0;
  Partial partial;
  if (!read(format, encoded_statistics, progress) || format != kPartialFormat) return malformed();
  if (!visit_partial_fields(partial, read) || !reader.at_end()) return malformed();
  // The bits of the doubles from 0 to 1 are ordered as they are, and all others are larger.
  if (progress > std::bit_cast<uint64_t>(1.0) || partial.skipped > partial.total)
    return malformed();
  partial.counts.progress = std::bit_cast<double>(progress);
  Result<Statistics> statistics = decode_statistics(encoded_statistics);
  if (!statistics) return malformed();
  partial.statistics = std::move(*statistics);
  return partial;
}

}  // namespace quoris::search
