// Takeovers and resyncs beside replicas that may be restored: docs/internals/restores.md.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "cluster/data/replica/replica_state_scanner.h"
#include "cluster/member/contract/timing.h"
#include "tests/cluster/data/bench.h"
#include "tests/cluster/data/story.h"

namespace quoris::data::testing::restores_test {
namespace {

// A replica that left epoch 1 after `count` changes, and has since made many in epoch 3.
ReplicaState continued_from(uint64_t count) {
  ReplicaState state = state_at(Epoch{1}, count);
  state.enter(Epoch{3});
  state.position.count = 100;
  return state;
}

TEST_CASE("restores: a takeover among restarted replicas waits for the third", "[data]") {
  tell("restore: restarted replicas decide a takeover at once", [] {
    Bench bench;
    bench.replicator->restore({state_at(Epoch{1}, 3)}, false, false);
    for (int i = 0; i < 2; ++i) bench.begin_epoch(kSelf, kAll);
    bench.open();
    bench.report_position(kSecond, state_at(Epoch{1}, 3));
    bench.pass(400);
    bench.report_position(kThird, state_at(Epoch{1}, 5));
    return bench.heard<Fetch>(kThird).size() == 1;
  });
}

TEST_CASE("restores: a takeover waits only while it needs an unconfirmed replica", "[data]") {
  constexpr uint64_t kWaitMs = member::kUnconfirmedWaitUs / 1'000;
  Bench bench;
  bench.replicator->restore({state_at(Epoch{1}, 3)}, false, false);
  for (int i = 0; i < 2; ++i) bench.begin_epoch(kSelf, kAll);
  bench.open();
  bench.declare_down(kThird);
  constexpr uint64_t kUnconfirmed = 1 | PositionReport::kIsUnconfirmed;
  bench.report_position(kSecond, state_at(Epoch{1}, 3),
                        kUnconfirmed | PositionReport::kAwaitsPeers);
  bench.pass(kWaitMs - 1'000);
  REQUIRE_FALSE(bench.replica().is_in_sync());
  SECTION("its deadline passes") {
    bench.report_position(kSecond, state_at(Epoch{1}, 3), kUnconfirmed);
  }
  SECTION("it never reports again") { bench.pass(1'050); }
  SECTION("the third reports") { bench.report_position(kThird, state_at(Epoch{1}, 3)); }
  CHECK(bench.replica().is_in_sync());
}

TEST_CASE("restores: a restarted primary keeps what an unconfirmed replica lacks", "[data]") {
  tell("restore: a primary discards changes for an unconfirmed replica", [] {
    Bench bench;
    bench.replicator->restore({state_at(Epoch{1}, 5)}, false, false);
    for (int i = 0; i < 2; ++i) bench.begin_epoch(kSelf, kAll);
    bench.open();
    bench.report_position(kSecond, state_at(Epoch{1}, 3), 1 | PositionReport::kHasResults);
    bench.report_position(kThird, state_at(Epoch{1}, 3), 1 | PositionReport::kIsUnconfirmed);
    return bench.heard<Fetch>(kSecond).empty() && bench.replica().is_in_sync();
  });
}

TEST_CASE("restores: a commit record shares the fsync of a write, or goes alone", "[data]") {
  Bench bench;
  follow(bench);
  CommitGuard& guard = bench.replicator->commit_guard();
  REQUIRE(guard.take_record(true).empty());
  REQUIRE(bench.say(kSecond, CommitPositions{.all = {{.where = bench.where(), .count = 7}}}));
  bench.pass(25);
  REQUIRE(guard.take_record(false).empty());
  const bool is_turn_logged = GENERATE(true, false);
  if (!is_turn_logged) bench.pass(25);
  const std::string key = guard.take_record(is_turn_logged);
  ReplicaStateScanner scanner(1);
  const store::Mutation record{
      .kind = store::MutationKind::remove, .db = state_db_of(1), .key = key, .value = {}};
  scanner.on_batch({&record, 1});
  CHECK(scanner.committed().front() == Position{.synced = bench.where().epoch, .count = 7});
  bench.pass(200);
  CHECK(guard.take_record(true).empty());
}

TEST_CASE("restores: a mark counts only as far as the recovered log reaches", "[data]") {
  tell("restore: a mark counts beyond the log", [] {
    const Position mark{.synced = Epoch{1}, .count = 9};
    CHECK(lacks_committed(continued_from(4), state_at(Epoch{1}, 5), mark));
    return !lacks_committed(continued_from(5), state_at(Epoch{1}, 5), mark) &&
           !lacks_committed(continued_from(5), continued_from(5), mark);
  });
}

TEST_CASE("restores: a source may lack uncommitted changes and empty or old epochs", "[data]") {
  const ReplicaState own = state_at(Epoch{2}, 7);
  const Position mark{.synced = Epoch{2}, .count = 5};
  CHECK_FALSE(lacks_committed(continued_from(5), own, mark));
  ReplicaState source = continued_from(4);
  CHECK(lacks_committed(source, own, mark));
  for (uint64_t i = 0; i < ReplicaState::kRecentEpochs; ++i) source.enter(Epoch{4 + i});
  CHECK_FALSE(lacks_committed(source.abridged(), own, mark));
}

TEST_CASE("restores: a mark is checked after any number of epochs", "[data]") {
  const uint64_t end = GENERATE(uint64_t{4}, uint64_t{5});
  ReplicaState source = continued_from(end);
  for (uint64_t i = 0; i < 3 * ReplicaState::kPastMax; ++i) {
    ++source.position.count;
    source.enter(Epoch{4 + i});
  }
  CHECK(is_valid(source));
  const Position mark{.synced = Epoch{1}, .count = 5};
  CHECK(lacks_committed(source, state_at(Epoch{1}, 7), mark) == (end < 5));
}

TEST_CASE("restores: a resync ends with more than the recent epochs", "[data]") {
  Bench bench;
  ReplicaState state = state_at(Epoch{1}, 0);
  for (uint64_t epoch = 2; epoch < 40; ++epoch) state.enter(Epoch{epoch});
  bench.replicator->restore({state}, false, false);
  for (int i = 0; i < 40; ++i) bench.begin_epoch(kSelf, kAll);
  bench.open();
  for (const NodeNumber node : {kSecond, kThird}) bench.report_position(node, state.abridged());
  const size_t sent = bench.heard<InSync>(kSecond).at(0).state.past.size();
  CHECK(sent == state.past.size() + 1);
}

}  // namespace
}  // namespace quoris::data::testing::restores_test
