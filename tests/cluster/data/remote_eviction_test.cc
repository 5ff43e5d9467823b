// Nodes whose memory is full, and the primaries that evict for them.
#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"

namespace quoris::data::testing {
namespace {

constexpr uint64_t kLater = 10'000;  // the next round may begin

std::vector<EvictionRequest> ask_for(Bench& bench, uint64_t excess) {
  bench.now_us += kLater;
  bench.replicator->remote_eviction().note_excess(excess);
  bench.turn();
  return bench.heard<EvictionRequest>(kSecond);
}

}  // namespace

TEST_CASE("relief: a full node asks once, and again only behind the answer", "[data]") {
  Bench bench;
  follow(bench);
  bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "x")});
  RemoteEviction& remote_eviction = bench.replicator->remote_eviction();
  const std::vector<EvictionRequest> first = ask_for(bench, 100);
  REQUIRE(first.size() == 1);
  CHECK(first[0].is_full);
  CHECK(first[0].bytes == 100);
  CHECK(remote_eviction.own_share() == 0);
  // However long the way is: what was evicted meanwhile isn't here yet.
  CHECK(ask_for(bench, 100).empty());
  CHECK(ask_for(bench, 200).empty());
  bench.say(kSecond, EvictionReply{.round = first[0].round});
  const std::vector<EvictionRequest> second = ask_for(bench, 60);
  REQUIRE(second.size() == 1);
  CHECK(second[0].bytes == 60);

  const std::vector<EvictionRequest> last = ask_for(bench, 0);
  REQUIRE(last.size() == 1);
  CHECK_FALSE(last[0].is_full);
  CHECK(ask_for(bench, 0).empty());
}

TEST_CASE("relief: no key goes where that would not help", "[data]") {
  Bench bench;
  follow(bench);
  bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "x")});
  const std::vector<EvictionRequest> asked = ask_for(bench, uint64_t{1} << 30);
  REQUIRE(asked.size() == 1);
  CHECK(asked[0].is_full);
  CHECK(asked[0].bytes == 0);
}

TEST_CASE("relief: nothing is evicted for a replica that is out of sync", "[data]") {
  Bench bench;
  follow(bench);
  const PartitionEpoch where = bench.where();
  bench.say(kSecond, Change{.where = where, .count = 1, .batch = bench.put("a", "x")});
  bench.say(kSecond, Change{.where = where, .count = 3, .batch = bench.put("c", "x")});
  REQUIRE_FALSE(bench.replica().is_in_sync());
  CHECK(ask_for(bench, 10).empty());
  CHECK(bench.replicator->remote_eviction().own_share() == 0);

  const uint64_t request = bench.heard<PositionReport>(kSecond).at(0).request;
  bench.say(kSecond, InSync{.where = where, .request = request, .state = state_at(where.epoch, 1)});
  REQUIRE(bench.replica().is_in_sync());
  const std::vector<EvictionRequest> asked = ask_for(bench, 100);
  REQUIRE(asked.size() == 1);
  CHECK(asked[0].bytes == 100);
}

TEST_CASE("relief: one key that is evicted counts for all full nodes with a copy", "[data]") {
  Bench bench;
  lead(bench);
  RemoteEviction& remote_eviction = bench.replicator->remote_eviction();
  bench.say(kSecond, EvictionRequest{.round = 7, .is_full = true, .bytes = 500});
  bench.say(kThird, EvictionRequest{.round = 3, .is_full = true, .bytes = 300});
  CHECK(remote_eviction.next_full() == kSecond);
  remote_eviction.note_evicted(PartitionIndex{0}, 400);
  remote_eviction.answer();
  CHECK(remote_eviction.next_full() == kSecond);
  remote_eviction.note_evicted(PartitionIndex{0}, 100);
  remote_eviction.answer();
  CHECK_FALSE(remote_eviction.next_full());
  bench.turn();
  for (const NodeNumber node : {kSecond, kThird}) {
    const std::vector<EvictionReply> eviction_reply = bench.heard<EvictionReply>(node);
    REQUIRE(eviction_reply.size() == 1);
    CHECK(eviction_reply[0].round == (node == kSecond ? 7 : 3));
    CHECK_FALSE(eviction_reply[0].is_stuck);
  }
  CHECK(remote_eviction.may_grow(PartitionIndex{0}));
}

TEST_CASE("relief: where nothing may go, partitions don't grow while the node is full", "[data]") {
  Bench bench;
  lead(bench);
  RemoteEviction& remote_eviction = bench.replicator->remote_eviction();
  bench.say(kSecond, EvictionRequest{.round = 1, .is_full = true, .bytes = 500});
  CHECK(remote_eviction.may_grow(PartitionIndex{0}));
  remote_eviction.note_stuck(kSecond, false);
  remote_eviction.answer();
  bench.turn();
  const std::vector<EvictionReply> eviction_reply = bench.heard<EvictionReply>(kSecond);
  REQUIRE(eviction_reply.size() == 1);
  CHECK(eviction_reply[0].is_stuck);
  CHECK_FALSE(remote_eviction.may_grow(PartitionIndex{0}));
  bench.link(kSecond, false);
  CHECK(remote_eviction.may_grow(PartitionIndex{0}));
  bench.link(kSecond, true);
  CHECK_FALSE(remote_eviction.may_grow(PartitionIndex{0}));
  bench.say(kSecond, EvictionRequest{.round = 2, .is_full = false});
  CHECK(remote_eviction.may_grow(PartitionIndex{0}));
}

TEST_CASE("relief: a primary without cold keys leaves refusals to the full node", "[data]") {
  Bench bench;
  lead(bench);
  RemoteEviction& remote_eviction = bench.replicator->remote_eviction();
  bench.say(kSecond, EvictionRequest{.round = 1, .is_full = true, .bytes = 500});
  remote_eviction.note_stuck(kSecond, true);
  CHECK(remote_eviction.may_grow(PartitionIndex{0}));
  bench.say(kSecond, EvictionRequest{.is_full = true, .bytes = 0});
  CHECK_FALSE(remote_eviction.may_grow(PartitionIndex{0}));
  bench.say(kSecond, EvictionRequest{.round = 2, .is_full = true, .bytes = 500});
  CHECK_FALSE(remote_eviction.may_grow(PartitionIndex{0}));
  remote_eviction.note_evicted(PartitionIndex{0}, 500);
  CHECK(remote_eviction.may_grow(PartitionIndex{0}));
}

}  // namespace quoris::data::testing
