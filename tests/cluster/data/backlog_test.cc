#include "cluster/data/resync/backlog.h"

#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/store/test_rng.h"

namespace quoris::data::backlog_test {
namespace {

struct Added {
  Backlog::Offset offset{0};
  std::string batch;
};

// Checks that the backlog holds exactly a suffix of `all`. Returns the bytes of its batches.
size_t check_suffix(const Backlog& backlog, const std::vector<Added>& all) {
  size_t bytes = 0;
  bool has_begun = false;
  for (size_t i = 0; i < all.size(); ++i) {
    const std::optional<Backlog::Record> record = backlog.find(all[i].offset);
    if (!record && !has_begun) continue;
    has_begun = true;
    REQUIRE(record);
    REQUIRE(record->count == i);
    REQUIRE(record->epoch == Epoch{i + 1});
    REQUIRE(record->previous == (i == 0 ? Backlog::Offset{0} : all[i - 1].offset));
    REQUIRE(record->batch == all[i].batch);
    bytes += record->batch.size();
  }
  return bytes;
}

TEST_CASE("backlog: it holds the newest records within its limit", "[data]") {
  constexpr size_t kLimit = 100'000;
  const auto size_max = GENERATE(uint64_t{300}, uint64_t{3'000}, uint64_t{30'000});
  store::testing::TestRng rng(size_max);
  Backlog backlog(kLimit);
  std::vector<Added> all;
  for (size_t total = 0; total < 4 * kLimit; total += all.back().batch.size()) {
    const size_t index = all.size();
    std::string batch(rng.next() % size_max, static_cast<char>('a' + index % 26));
    const Backlog::Offset offset =
        backlog.add({.previous = all.empty() ? Backlog::Offset{0} : all.back().offset,
                     .epoch = Epoch{index + 1},
                     .count = index,
                     .batch = batch});
    all.push_back({.offset = offset, .batch = std::move(batch)});
    REQUIRE(backlog.find(offset));
    REQUIRE(backlog.bytes() <= kLimit);
  }
  const size_t held = check_suffix(backlog, all);
  CHECK(held > kLimit / 2);
  CHECK(held <= backlog.bytes());

  backlog.set_limit(kLimit / 2);
  CHECK(backlog.bytes() <= kLimit / 2);
  CHECK(check_suffix(backlog, all) > 0);
  backlog.set_limit(0);
  CHECK(backlog.bytes() == 0);
  CHECK_FALSE(backlog.find(all.back().offset));
}

TEST_CASE("backlog: a record above the limit is not kept, and displaces nothing", "[data]") {
  Backlog backlog(1'000);
  const Backlog::Offset small = backlog.add({.batch = "small"});
  const Backlog::Offset large = backlog.add({.batch = std::string(1'000, 'x')});
  CHECK(large == Backlog::Offset{0});
  CHECK_FALSE(backlog.find(large));
  CHECK(backlog.find(small));
}

}  // namespace
}  // namespace quoris::data::backlog_test
