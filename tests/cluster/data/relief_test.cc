// Nodes whose memory is full, and the primaries that evict for them.
#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"

namespace quoris::data::testing {
namespace {

constexpr uint64_t kLater = 10'000;  // the next round may begin

std::vector<Full> ask_for(Bench& bench, uint64_t excess) {
  bench.now_us += kLater;
  bench.replicator->relief().note_excess(excess);
  bench.turn();
  return bench.heard<Full>(kSecond);
}

}  // namespace

TEST_CASE("relief: a full node asks once, and again only behind the answer", "[data]") {
  Bench bench;
  follow(bench);
  bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "x")});
  Relief& relief = bench.replicator->relief();
  const std::vector<Full> first = ask_for(bench, 100);
  REQUIRE(first.size() == 1);
  CHECK(first[0].is_full);
  CHECK(first[0].bytes == 100);
  CHECK(relief.own_share() == 0);
  // However long the way is: what was evicted meanwhile isn't here yet.
  CHECK(ask_for(bench, 100).empty());
  CHECK(ask_for(bench, 200).empty());
  bench.say(kSecond, Eased{.round = first[0].round});
  const std::vector<Full> second = ask_for(bench, 60);
  REQUIRE(second.size() == 1);
  CHECK(second[0].bytes == 60);

  const std::vector<Full> last = ask_for(bench, 0);
  REQUIRE(last.size() == 1);
  CHECK_FALSE(last[0].is_full);
  CHECK(ask_for(bench, 0).empty());
}

TEST_CASE("relief: no key goes where that would not help", "[data]") {
  Bench bench;
  follow(bench);
  bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "x")});
  const std::vector<Full> asked = ask_for(bench, uint64_t{1} << 30);
  REQUIRE(asked.size() == 1);
  CHECK(asked[0].is_full);
  CHECK(asked[0].bytes == 0);
}

TEST_CASE("relief: nothing is evicted for a replica that is out of sync", "[data]") {
  Bench bench;
  follow(bench);
  const Where where = bench.where();
  bench.say(kSecond, Change{.where = where, .count = 1, .batch = bench.put("a", "x")});
  bench.say(kSecond, Change{.where = where, .count = 3, .batch = bench.put("c", "x")});
  REQUIRE_FALSE(bench.copy().is_in_line());
  CHECK(ask_for(bench, 10).empty());
  CHECK(bench.replicator->relief().own_share() == 0);

  const uint64_t request = bench.heard<Standing>(kSecond).at(0).request;
  bench.say(kSecond, InLine{.where = where, .request = request, .mark = mark_at(where.epoch, 1)});
  REQUIRE(bench.copy().is_in_line());
  const std::vector<Full> asked = ask_for(bench, 100);
  REQUIRE(asked.size() == 1);
  CHECK(asked[0].bytes == 100);
}

TEST_CASE("relief: one key that is evicted counts for all full nodes with a copy", "[data]") {
  Bench bench;
  lead(bench);
  Relief& relief = bench.replicator->relief();
  bench.say(kSecond, Full{.round = 7, .is_full = true, .bytes = 500});
  bench.say(kThird, Full{.round = 3, .is_full = true, .bytes = 300});
  CHECK(relief.next_full() == kSecond);
  relief.note_evicted(PartitionIndex{0}, 400);
  relief.answer();
  CHECK(relief.next_full() == kSecond);
  relief.note_evicted(PartitionIndex{0}, 100);
  relief.answer();
  CHECK_FALSE(relief.next_full());
  bench.turn();
  for (const NodeNumber node : {kSecond, kThird}) {
    const std::vector<Eased> eased = bench.heard<Eased>(node);
    REQUIRE(eased.size() == 1);
    CHECK(eased[0].round == (node == kSecond ? 7 : 3));
    CHECK_FALSE(eased[0].is_stuck);
  }
  CHECK(relief.may_grow(PartitionIndex{0}));
}

TEST_CASE("relief: where nothing may go, partitions don't grow while the node is full", "[data]") {
  Bench bench;
  lead(bench);
  Relief& relief = bench.replicator->relief();
  bench.say(kSecond, Full{.round = 1, .is_full = true, .bytes = 500});
  CHECK(relief.may_grow(PartitionIndex{0}));
  relief.note_stuck(kSecond);
  relief.answer();
  bench.turn();
  const std::vector<Eased> eased = bench.heard<Eased>(kSecond);
  REQUIRE(eased.size() == 1);
  CHECK(eased[0].is_stuck);
  CHECK_FALSE(relief.may_grow(PartitionIndex{0}));
  bench.link(kSecond, false);
  CHECK(relief.may_grow(PartitionIndex{0}));
  bench.link(kSecond, true);
  CHECK_FALSE(relief.may_grow(PartitionIndex{0}));
  bench.say(kSecond, Full{.round = 2, .is_full = false});
  CHECK(relief.may_grow(PartitionIndex{0}));
}

}  // namespace quoris::data::testing
