// Stories of a handful of messages for the rules of takeovers and moves.
#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"
#include "tests/cluster/data/story.h"

namespace quoris::data::testing {
namespace {

// This node takes over, and may have lost the end of what it had acknowledged. One of the others
// has said where it stands.
void take_over_shortened(Bench& bench) {
  bench.replicator->restore({state_at(Epoch{1}, 3)}, true, false);
  bench.begin_epoch(kSecond, kAll);
  bench.begin_epoch(kSelf, kAll);
  bench.open();
  bench.report_position(kThird, state_at(Epoch{1}, 5), 1 | PositionReport::kHasResults);
}

TEST_CASE("takeovers: a copy that may lack its end counts for nothing", "[data]") {
  // What this node and the second had acknowledged may be more than the third has.
  const auto waits = [] {
    Bench bench;
    take_over_shortened(bench);
    return bench.heard<Fetch>(kThird).empty();
  };
  tell("data: a shortened copy counts in a takeover", waits);
  tell("data: a majority is enough where none is whole", waits);
}

TEST_CASE("takeovers: a replica that has lost its whole log does not count", "[data]") {
  tell("data: a shortened copy counts in a takeover", [] {
    Bench bench;
    bench.replicator->restore({}, false, true);
    bench.begin_epoch(kSecond, kAll);
    bench.begin_epoch(kSelf, kAll);
    bench.open();
    bench.report_position(kThird, state_at(Epoch{1}, 3), 1 | PositionReport::kHasResults);
    bench.report_position(kSecond, state_at(Epoch{1}, 5));
    return bench.heard<Fetch>(kThird).empty() && bench.heard<Fetch>(kSecond).size() == 1;
  });
}

TEST_CASE("takeovers: a fetched copy stays shortened until its epoch begins", "[data]") {
  const bool has_timed_out = GENERATE(false, true);
  Bench bench;
  take_over_shortened(bench);
  bench.report_position(kSecond, state_at(Epoch{1}, 3));
  const ReplicaState before = bench.replica().state();
  const uint64_t request = bench.heard<Fetch>(kThird).at(0).request;
  if (has_timed_out) bench.pass(300);
  bench.say(kThird, InSync{.where = bench.where(),
                           .request = request,
                           .state = state_at(Epoch{1}, 5),
                           .is_empty = true});
  const ReplicaState after = bench.logged_state();
  CHECK(after.position.count == 5);
  CHECK(after.position.synced == (has_timed_out ? Epoch{1} : bench.where().epoch));
  CHECK(after.completeness == (has_timed_out ? Completeness::truncated : Completeness::complete));
  CHECK(after.claim == (has_timed_out ? before.claim : Position()));
}

TEST_CASE("takeovers: nobody waits for a node that was removed for good", "[data]") {
  tell("data: a removed node is waited for", [] {
    Bench bench;
    take_over_shortened(bench);
    REQUIRE(bench.heard<Fetch>(kThird).empty());
    bench.give_up(kSecond);
    bench.pass(50);
    return bench.heard<Fetch>(kThird).size() == 1;
  });
}

TEST_CASE("takeovers: a node that departs is awaited if it may have the only copy of a write",
          "[data]") {
  tell("data: a leaving node that is down is given up", [] {
    Bench bench;
    take_over_shortened(bench);
    bench.remove(kSecond);
    bench.pass(50);
    return bench.heard<Fetch>(kThird).empty();
  });
}

TEST_CASE("takeovers: what waits for one is refused when another begins", "[data]") {
  tell("data: what waits goes on in the next epoch", [] {
    Bench bench;
    bench.begin_epoch(kSelf, kAll);
    bench.open();
    bench.ask(kSecond, 1, "SET a x");
    REQUIRE(bench.heard<Answer>(kSecond).empty());
    bench.begin_epoch(kSelf, kAll);
    const std::vector<Answer> answers = bench.heard<Answer>(kSecond);
    return answers.size() == 1 && answers[0].outcome == Outcome::refused;
  });
}

TEST_CASE("moves: newcomers take over when they have what was answered without them", "[data]") {
  tell("data: a move ends before newcomers have what was answered", [] {
    Bench bench;
    bench.begin_epoch(kSelf, {kSelf}, {kSecond, kThird});
    bench.open();
    for (const NodeNumber newcomer : {kSecond, kThird}) bench.report_position(newcomer, {});
    bench.acknowledge(kSecond, 0);
    bench.ask(kSecond, 1, "SET a x");
    REQUIRE(bench.heard<Answer>(kSecond).size() == 1);
    // The last one is in line, and neither has the write.
    bench.acknowledge(kThird, 0);
    const bool has_waited = bench.moved == 0;
    bench.acknowledge(kSecond, 1);
    bench.acknowledge(kThird, 1);
    REQUIRE(bench.moved == 1);
    return has_waited;
  });
}

TEST_CASE("moves: a removed node is not awaited once all replicas were given up", "[data]") {
  Bench bench;
  bench.begin_epoch(kSelf, {kSecond}, kAll);
  bench.open();
  bench.give_up(kSecond);
  bench.pass(50);
  bench.report_position(kThird, {});
  CHECK(bench.moved == 0);
  bench.acknowledge(kThird, 0);
  CHECK(bench.moved == 1);
}

}  // namespace
}  // namespace quoris::data::testing
