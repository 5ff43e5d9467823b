// A Bloom filter's sizes, positions, records, pieces and undo.
#include "types/bloom/filter.h"

#include <catch2/catch.hpp>
#include <memory>
#include <string>
#include <vector>

#include "tests/store/test_rng.h"
#include "tests/types/subject.h"
#include "types/bloom/dump_formats.h"

namespace quoris::types::bloom::filter_test {
namespace {

constexpr size_t kNoLimit = ~size_t{0};

// Returns the run that undoes it.
std::string apply_run(Filter& filter, const std::string& run) {
  const store::CollectionLimits limits;
  Breath breath;
  std::string undo;
  REQUIRE(are_records(run));
  REQUIRE(filter.apply(
      run, {.limits = limits, .breath = breath, .undo = &undo, .undo_bytes_max = kNoLimit}));
  return undo;
}

LayerShape shape_for(uint64_t capacity) {
  return first_layer({}, capacity, 0.01).value_or(LayerShape());
}

std::string layer_run(size_t layer, uint64_t capacity) {
  std::string run;
  append_layer(run, layer, {.shape = shape_for(capacity)});
  return run;
}

std::string add_run(const Filter& filter, uint64_t item) {
  std::string run;
  filter.record_add(ItemHash::of(std::to_string(item)), run);
  return run;
}

std::string content_of(const Filter& filter) {
  std::string content = dump_header(filter);
  for (const Layer& layer : filter.layers()) layer.bits.read(0, layer.header.shape.bytes, content);
  return content;
}

std::vector<uint64_t> hashes_of(const Filter& filter) {
  std::vector<uint64_t> hashes(filter.hash_parts());
  for (size_t part = 0; part < hashes.size(); ++part) hashes[part] = filter.hash({3}, part);
  return hashes;
}

// Any kind of record, often for a layer or a range that is not there.
std::string random_run(Rng& rng, const Filter& filter) {
  const auto layer = static_cast<uint32_t>(rng.below(4));
  std::string run;
  switch (rng.below(12)) {
    case 0:
      return layer_run(layer, 5'000 * (1 + rng.below(2)));
    case 1:
      append_record(run, {.kind = Record::Kind::truncate, .layer = layer + 1});
      return run;
    case 2:
      append_options(run, {.expansion = layer + 1});
      return run;
    case 3:
    case 4:
      append_record(run, {.kind = Record::Kind::bytes,
                          .layer = layer,
                          .number = rng.below(9'000),
                          .bytes = std::string(rng.below(6'000), static_cast<char>(rng.below(2)))});
      return run;
    default:
      return add_run(filter, rng.next());
  }
}

TEST_CASE("bloom filter: positions equal those of a division", "[bloom]") {
  store::testing::TestRng rng(1);
  for (const uint64_t bytes : {uint64_t{1}, uint64_t{8}, uint64_t{144}, kFilterBytesMax - 8}) {
    const BitPositions positions(LayerShape{.bytes = bytes});
    for (uint32_t index = 0; index < 2'000; ++index) {
      const ItemHash hash{.first = index == 0 ? ~uint64_t{0} : rng.next(), .step = rng.next()};
      REQUIRE(positions.at(hash, index) == (hash.first + index * hash.step) % (bytes * 8));
    }
  }
}

TEST_CASE("bloom filter: a layer beyond a limit has no shape", "[bloom]") {
  CHECK(shape_for(100).bits() == 1'152);
  CHECK(first_layer({}, 3'100'000'000, 0.01));
  CHECK_FALSE(first_layer({}, 3'200'000'000, 0.01));
  CHECK(first_layer({}, 1, 1e-323));
  CHECK_FALSE(first_layer({}, 1, 5e-324));
  CHECK_FALSE(next_layer({.expansion = ~uint32_t{0}}, {.capacity = kLayerItemsMax, .error = 0.5}));
}

TEST_CASE("bloom filter: undo restores the content after any run", "[bloom]") {
  store::testing::TestRng rng(2);
  Filter filter;
  apply_run(filter, layer_run(0, 5'000));
  for (int round = 0; round < 300; ++round) {
    const std::string before = content_of(filter);
    const std::vector<uint64_t> hashes = hashes_of(filter);
    const std::string run = random_run(rng, filter) + random_run(rng, filter);
    apply_run(filter, apply_run(filter, run));
    REQUIRE((content_of(filter) == before));
    REQUIRE(hashes_of(filter) == hashes);
    apply_run(filter, run);
    REQUIRE((hashes_of(filter) == hashes) == (content_of(filter) == before));
  }
}

TEST_CASE("bloom filter: BF.MADD logs few changes, with the effect of one BF.ADD each", "[bloom]") {
  testing::Log log;
  testing::Bench together(&log);
  testing::Bench singly;
  // At a high error rate, many items have only bits that their predecessors set.
  const std::string reserve = "BF.RESERVE key " + std::string(GENERATE("0.5 9", "0.001 500"));
  together(reserve);
  singly(reserve);
  std::string command = "BF.MADD key";
  for (int i = 0; i < 2'000; ++i) {
    const std::string item = std::to_string(i % 200 == 199 ? i - 1 : i);
    command += " " + item;
    singly("BF.ADD key " + item);
  }
  together(command);
  CHECK(testing::hashes_of(together) == testing::hashes_of(singly));
  CHECK(together.stats.changes == singly.stats.changes);
  CHECK(log.mutations.size() < 500);
}

TEST_CASE("bloom filter: undo of a large chunk stops at its limit", "[bloom]") {
  Filter filter;
  apply_run(filter, layer_run(0, 100'000));
  std::string run;
  append_record(run, {.kind = Record::Kind::bytes, .bytes = "fits"});
  append_record(run, {.kind = Record::Kind::bytes, .bytes = std::string(100'000, 'x')});
  const auto hash = [&filter] {
    uint64_t sum = 0;
    for (size_t part = 0; part < filter.hash_parts(); ++part) sum += filter.hash({1}, part);
    return sum;
  };
  const uint64_t before = hash();
  const store::CollectionLimits limits;
  Breath breath;
  std::string undo;
  CHECK(!filter.apply(
      run, {.limits = limits, .breath = breath, .undo = &undo, .undo_bytes_max = 1'000}));
  CHECK(hash() == before);
}

TEST_CASE("bloom filter: pieces under writes and the writes give an equal filter", "[bloom]") {
  const bool is_interleaved = GENERATE(false, true);
  store::testing::TestRng rng(3);
  for (int round = 0; round < 40; ++round) {
    Filter filter;
    Filter copy;
    apply_run(filter, layer_run(0, 5'000) + layer_run(1, 10'000));
    for (int i = 0; i < 10; ++i) apply_run(filter, random_run(rng, filter));
    std::string changes;
    const auto cursor = filter.cursor();
    for (bool is_last = false; !is_last;) {
      std::string piece;
      store::PieceBuffer buffer(piece);
      is_last = cursor->read(filter, 1, buffer);
      apply_run(copy, piece);
      const std::string run = random_run(rng, filter);
      apply_run(filter, run);
      if (is_interleaved) apply_run(copy, run);
      if (!is_interleaved) changes += run;
    }
    apply_run(copy, changes);
    REQUIRE((content_of(copy) == content_of(filter)));
  }
}

TEST_CASE("bloom filter: the largest one is read, copied and freed in small steps", "[bloom]") {
  Filter filter;
  apply_run(filter, layer_run(0, 3'100'000'000));
  const size_t reserved = filter.memory();
  apply_run(filter, add_run(filter, 1));
  CHECK(reserved - filter.bytes() < (size_t{9} << 20));
  CHECK(filter.memory() == reserved);
  CHECK_FALSE(filter.accepts(shape_for(100'000'000)));

  size_t pieces = 1;
  const auto cursor = filter.cursor();
  std::string piece;
  for (store::PieceBuffer buffer(piece); !cursor->read(filter, 128 << 10, buffer); piece.clear())
    ++pieces;
  CHECK(pieces > 60);

  Breath breath;
  CHECK(filter.clone(breath)->memory() == filter.memory());
  const size_t pages = filter.size();
  CHECK(filter.free_some(1'000) == 1'000);
  CHECK(filter.free_some(pages) == pages - 1'000);
  CHECK(filter.free_some(1) == 0);
  CHECK(filter.memory() < 1'000);
}

TEST_CASE("bloom filter: a run that is cut off or has an unknown record is invalid", "[bloom]") {
  const std::string run = layer_run(0, 100);
  for (size_t size = 1; size < run.size(); ++size) CHECK_FALSE(are_records(run.substr(0, size)));
  const auto is_valid = [](const Record& record) { return are_records(encode_fields(record)); };
  CHECK(is_valid({.kind = Record::Kind::set_bits, .bytes = "\x80\x01"}));
  CHECK_FALSE(is_valid({.kind = Record::Kind::set_bits, .bytes = "\x80"}));
  CHECK_FALSE(is_valid({.kind = Record::Kind::bytes, .number = ~uint64_t{0}}));
  CHECK_FALSE(is_valid({.kind = Record::Kind::truncate, .layer = kLayersMax}));
  CHECK_FALSE(is_valid({.kind = Record::Kind::options}));
  CHECK_FALSE(is_valid({.kind = Record::Kind{7}}));
}

// The log and snapshots hold these bytes.
TEST_CASE("bloom filter: the record of an item keeps its format", "[bloom]") {
  Filter filter;
  apply_run(filter, layer_run(0, 100));
  std::string run;
  filter.record_add(ItemHash::of("bar"), run);
  CHECK(run.substr(0, 4) == std::string("\x04\x00\x01\x0f", 4));
  std::vector<uint64_t> positions;
  for_each_position(run.substr(4), [&](uint64_t position) { positions.push_back(position); });
  CHECK_THAT(positions, Catch::UnorderedEquals<uint64_t>({67, 131, 307, 371, 611, 675, 851, 915}));
}

}  // namespace
}  // namespace quoris::types::bloom::filter_test
