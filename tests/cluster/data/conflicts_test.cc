// What the conflict log says of a copy that had run on alone.
#include "cluster/member/contract/conflicts.h"

#include <catch2/catch.hpp>

#include "cluster/data/hints/whole_writes.h"
#include "tests/cluster/data/bench.h"

namespace quoris::data::testing {
namespace {

// This node has answered writes at ONE that nobody else has. The second one leads now.
uint64_t return_alone(Bench& bench) {
  lead(bench);
  bench.ask(kThird, 1, "SET a alone", Level::one);
  bench.ask(kThird, 2, "SET b alone", Level::one);
  bench.begin_epoch(kSecond, kAll);
  return bench.heard<PositionReport>(kSecond).at(0).request;
}

// The first epoch ended without them.
ReplicaState official(const Bench& bench, uint64_t count) {
  ReplicaState state = state_at(bench.where().epoch, count);
  state.past = {{.epoch = Epoch{1}, .end = 0}};
  return state;
}

TEST_CASE("conflicts: what a walk takes out of a copy that ran on alone is told", "[data]") {
  Bench bench;
  const uint64_t request = return_alone(bench);
  const PartitionEpoch where = bench.where();
  bench.say(kSecond, LeafHashes{.where = where, .request = request, .count = 1, .hashes = {1}});
  const DifferingLeaves differing = bench.heard<DifferingLeaves>(kSecond).at(0);
  REQUIRE(differing.leaves.size() == 1);
  bench.say(kSecond, LeafValues{.where = where,
                                .request = request,
                                .count = 1,
                                .until = 1,
                                .removed = differing.leaves[0].keys,
                                .batch = bench.put("a", "official")});
  bench.say(kSecond, InSync{.where = where, .request = request, .state = official(bench, 1)});
  REQUIRE(bench.replica().is_in_sync());
  CHECK(bench.value_of("a") == "official");
  CHECK(bench.value_of("b") == "-");
  const std::deque<Conflict>& lost = bench.replicator->hint_delivery().conflicts().last();
  REQUIRE(lost.size() == 2);
  CHECK(lost[1].key == "a");
  CHECK(lost[1].kept.begin == "official");
  CHECK(lost[1].lost.begin == "alone");
  CHECK(member::node_of(lost[1].lost.version) == kSelf);
  CHECK(lost[0].key == "b");
  CHECK(lost[0].kept.is_removal);
}

TEST_CASE("conflicts: a copy that ran on alone and is emptied tells what it had", "[data]") {
  Bench bench;
  const uint64_t request = return_alone(bench);
  const PartitionEpoch where = bench.where();
  // One of them was removed behind it, by those who went on.
  const uint64_t hash = bench.store.db(DbIndex{0}).hashed("b").hash;
  bench.say(kSecond, ResyncTombstones{
                         .where = where,
                         .request = request,
                         .tombstones = {.keys = {{.hash = hash, .version = raw(kVersionMax)}}}});
  bench.say(
      kSecond,
      InSync{.where = where, .request = request, .state = official(bench, 1), .is_empty = true});
  REQUIRE(bench.replica().is_in_sync());
  const std::deque<Conflict>& lost = bench.replicator->hint_delivery().conflicts().last();
  REQUIRE(lost.size() == 1);
  CHECK(lost[0].key == "a");
}

}  // namespace
}  // namespace quoris::data::testing
