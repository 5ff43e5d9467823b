// A primary that restarts and keeps its partition has lost its result table:
// docs/internals/protocol.md, "Takeover".
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/cluster/data/bench.h"
#include "tests/cluster/data/story.h"

namespace quoris::data::testing {
namespace {

// This node has restarted with `state` from epoch 1 or 2, and leads epoch 3.
void restart_as_primary(Bench& bench, const ReplicaState& state = state_at(Epoch{1}, 5),
                        const std::vector<NodeNumber>& replicas = kAll) {
  bench.replicator->restore({state}, false, false);
  for (int i = 0; i < 3; ++i) bench.begin_epoch(kSelf, replicas);
  bench.open();
}

void report_with_results(Bench& bench, NodeNumber from, uint64_t count) {
  bench.report_position(from, state_at(Epoch{1}, count), 1 | PositionReport::kHasResults);
}

bool has_taken_over(const Bench& bench) {
  return bench.replicator->partition(PartitionIndex{0}).is_led_here();
}

// The second member ends the fetch at `count`, with the result of the third member's request 9.
void end_fetch(Bench& bench, uint64_t count) {
  const Fetch fetch = bench.heard<Fetch>(kSecond).at(0);
  REQUIRE(fetch.of.count == count);
  const Results results{.origin = {.node = kThird, .boot = BootNumber{1}},
                        .floor = 1,
                        .results = {{.id = 9, .connection = 1, .reply = "kept"}}};
  bench.say(kSecond, ResyncResults{.where = bench.where(),
                                   .request = fetch.request,
                                   .snapshot = {.complete_from = Epoch{1}, .origins = {results}}});
  bench.say(kSecond, InSync{.where = bench.where(),
                            .request = fetch.request,
                            .state = state_at(Epoch{1}, count),
                            .is_empty = count != fetch.state.position.count});
}

std::string reply_to_retry(Bench& bench, uint64_t id) {
  const Lookup lookup{.in_place = {}, .first_epoch = Epoch{1}};
  bench.say(kThird, RetryableRequest{{.where = bench.where(),
                                      .id = id,
                                      .attempt = 3,
                                      .content = "SET a x",
                                      .retry = RetryInfo{.connection = 1, .lookup = lookup}}});
  bench.acknowledge(kThird, bench.replica().state().position.count);
  return bench.heard<Answer>(kThird).at(0).reply;
}

TEST_CASE("restarted primary: it fetches the table of a replica at its position", "[data]") {
  Bench bench;
  restart_as_primary(bench);
  if (GENERATE(false, true)) report_with_results(bench, kThird, 4);
  report_with_results(bench, kSecond, 5);
  end_fetch(bench, 5);
  CHECK(reply_to_retry(bench, 9) == "kept");
  CHECK(reply_to_retry(bench, 10) == "OK");
}

TEST_CASE("restarted primary: it discards what a majority of the others lacks", "[data]") {
  Bench bench;
  restart_as_primary(bench);
  report_with_results(bench, kThird, 3);
  // The second member may have acknowledged all five changes.
  CHECK(bench.heard<Fetch>(kThird).empty());
  CHECK_FALSE(has_taken_over(bench));
  report_with_results(bench, kSecond, 4);
  end_fetch(bench, 4);
  CHECK(bench.replica().state().position.count == 4);
  CHECK(reply_to_retry(bench, 9) == "kept");
  CHECK(reply_to_retry(bench, 10) == "OK");
}

TEST_CASE("restarted primary: it is truncated if it discards but begins no epoch", "[data]") {
  Bench bench;
  restart_as_primary(bench);
  report_with_results(bench, kThird, 3);
  report_with_results(bench, kSecond, 4);
  bench.now_us += 300'000;
  bench.replicator->tick();  // the fetch times out, and the second member's report is dropped
  end_fetch(bench, 4);
  CHECK(bench.logged_state().completeness == Completeness::truncated);
  CHECK(bench.logged_state().claim.count == 5);
}

TEST_CASE("restarted primary: it keeps writes that it may have answered at ONE", "[data]") {
  const bool is_in_place = GENERATE(false, true);
  const auto keeps_write_at = [is_in_place](Level level) {
    Bench before;
    lead(before);
    if (is_in_place) {
      REQUIRE(before.replicator->local_runs().begin_run(PartitionIndex{0}, 1, level, level, false));
    }
    before.ask(kThird, 1, "SET a x", is_in_place ? Level::quorum : level);
    Bench bench;
    restart_as_primary(bench, before.logged_state());
    REQUIRE(bench.replica().state().position.count == 1);
    report_with_results(bench, kSecond, 0);
    report_with_results(bench, kThird, 0);
    return has_taken_over(bench);
  };
  CHECK_FALSE(keeps_write_at(Level::quorum));
  tell("data: a restart discards writes at ONE", [&] { return keeps_write_at(Level::one); });
}

TEST_CASE("restarted primary: it keeps its replica if that may be needed", "[data]") {
  SECTION("a replica is silent") {
    Bench bench;
    restart_as_primary(bench);
    report_with_results(bench, kThird, 4);
    bench.pass(550);
    CHECK(has_taken_over(bench));
  }
  SECTION("a replica is down") {
    Bench bench;
    restart_as_primary(bench);
    bench.declare_down(kSecond);
    report_with_results(bench, kThird, 4);
    CHECK(has_taken_over(bench));
  }
  SECTION("a replica has lost its data") {
    Bench bench;
    restart_as_primary(bench);
    ReplicaState lost;
    lost.claim = kMaxPosition;
    bench.report_position(kSecond, lost);
    report_with_results(bench, kThird, 4);
    CHECK(has_taken_over(bench));
  }
  SECTION("the others lack its last epoch") {
    Bench bench;
    restart_as_primary(bench, state_at(Epoch{2}, 5));
    report_with_results(bench, kSecond, 4);
    report_with_results(bench, kThird, 4);
    CHECK(has_taken_over(bench));
  }
  SECTION("there are two replicas") {
    Bench bench;
    restart_as_primary(bench, state_at(Epoch{1}, 5), {kSelf, kThird});
    report_with_results(bench, kThird, 4);
    CHECK(has_taken_over(bench));
  }
}

TEST_CASE("restarted primary: it waits briefly for a third replica if none has a table", "[data]") {
  Bench bench;
  restart_as_primary(bench);
  bench.report_position(kThird, state_at(Epoch{1}, GENERATE(4U, 5U)));
  CHECK_FALSE(has_taken_over(bench));
  bench.pass(550);
  CHECK(has_taken_over(bench));
}

TEST_CASE("restarted primary: it does without a table that never arrives", "[data]") {
  Bench bench;
  restart_as_primary(bench);
  for (int i = 0; i < 2; ++i) {
    report_with_results(bench, kThird, 5);
    REQUIRE(bench.heard<Fetch>(kThird).size() == 1);
    bench.pass(550);
  }
  report_with_results(bench, kThird, 5);
  bench.report_position(kSecond, state_at(Epoch{1}, 5));
  CHECK(has_taken_over(bench));
}

TEST_CASE("restarted primary: a replica tells it whether it has a table", "[data]") {
  Bench bench;
  lead(bench);
  bench.begin_epoch(kSecond, kAll);
  const PositionReport report = bench.heard<PositionReport>(kSecond).at(0);
  CHECK(report.has_results());
  // This resync brings no table.
  bench.say(kSecond, InSync{.where = bench.where(),
                            .request = report.request,
                            .state = state_at(bench.where().epoch, 0)});
  CHECK(bench.replica().is_in_sync());
  bench.restart(kSecond, kSecond);
  CHECK_FALSE(bench.heard<PositionReport>(kSecond).at(0).has_results());
}

}  // namespace
}  // namespace quoris::data::testing
