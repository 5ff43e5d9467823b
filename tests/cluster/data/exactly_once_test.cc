// Retries at a new primary: docs/internals/requests.md, "Exactly once". The third member is the
// coordinator.
#include <catch2/catch.hpp>
#include <optional>
#include <string>
#include <vector>

#include "tests/cluster/data/bench.h"
#include "tests/cluster/data/story.h"

namespace quoris::data::testing {
namespace {

constexpr Origin kCoordinator{.node = kThird, .boot = BootNumber{1}};
constexpr uint64_t kConnection = 7;
constexpr Epoch kFirstEpoch{1};

// The second member leads, and this node has a result table.
void follow_with_results(Bench& bench) {
  bench.begin_epoch(kSecond, kAll);
  bench.open();
  const uint64_t request = bench.heard<PositionReport>(kSecond).at(0).request;
  const PartitionEpoch where = bench.where();
  bench.say(kSecond, ResyncResults{.where = where,
                                   .request = request,
                                   .snapshot = {.complete_from = kFirstEpoch, .origins = {}}});
  bench.say(
      kSecond,
      InSync{
          .where = where, .request = request, .state = state_at(where.epoch, 0), .is_empty = true});
  REQUIRE(bench.replica().is_in_sync());
}

// The second member replicates the change of request `id`.
void replicate(Bench& bench, uint64_t count, uint64_t id, std::optional<std::string> reply,
               uint64_t floor = 1) {
  const RequestResult result{.id = id, .connection = kConnection, .reply = std::move(reply)};
  bench.say(kSecond,
            ChangeWithResults{
                {.where = bench.where(),
                 .count = count,
                 .batch = bench.put("a", "old"),
                 .results = Results{.origin = kCoordinator, .floor = floor, .results = {result}}}});
}

// The second member is lost, and this node takes over.
void take_over(Bench& bench) {
  const ReplicaState state = bench.replica().state();
  bench.declare_down(kSecond);
  bench.begin_epoch(kSelf, kAll);
  bench.report_position(kThird, state);
  REQUIRE(bench.replicator->partition(PartitionIndex{0}).is_led_here());
}

void send_request(Bench& bench, uint64_t id, const std::string& content, const RetryInfo& info) {
  bench.say(kThird, RetryableRequest{{.where = bench.where(),
                                      .id = id,
                                      .attempt = 1,
                                      .is_read = content.starts_with("GET"),
                                      .content = content,
                                      .retry = info}});
}

void send_retry(Bench& bench, uint64_t id, const Lookup& lookup) {
  send_request(bench, id, "SET a new", {.connection = kConnection, .floor = 1, .lookup = lookup});
}

// Sends a retry of a write, lets the third member confirm everything, and returns the answer.
Answer retry(Bench& bench, uint64_t id,
             const Lookup& lookup = {.in_place = {}, .first_epoch = kFirstEpoch}) {
  send_retry(bench, id, lookup);
  bench.acknowledge(kThird, bench.replica().state().position.count);
  for (const MapCheckRequest& check : bench.heard<MapCheckRequest>(kThird)) {
    bench.say(kThird, MapCheckReply{.round = check.round});
  }
  const std::vector<Answer> answers = bench.heard<Answer>(kThird);
  REQUIRE(answers.size() == 1);
  return answers[0];
}

TEST_CASE("exactly once: a retry gets the reply that its change has carried", "[data]") {
  Bench bench;
  follow_with_results(bench);
  replicate(bench, 1, 5, "first reply");
  take_over(bench);
  CHECK(retry(bench, 5).reply == "first reply");
  CHECK(bench.value_of("a") == "old");
  // The next request has not reached this replica, so it runs.
  CHECK(retry(bench, 6).reply == "OK");
  CHECK(bench.value_of("a") == "new");
}

TEST_CASE("exactly once: an earlier result waits for a quorum of the new epoch", "[data]") {
  tell("data: an earlier result needs no quorum", [] {
    Bench bench;
    follow_with_results(bench);
    replicate(bench, 1, 5, "first reply");
    take_over(bench);
    send_retry(bench, 5, {.in_place = {}, .first_epoch = kFirstEpoch});
    return bench.heard<Answer>(kThird).empty();
  });
}

TEST_CASE("exactly once: a retry does not run behind a later write", "[data]") {
  tell("data: a retry runs behind a later write", [] {
    Bench bench;
    follow_with_results(bench);
    replicate(bench, 1, 6, "later");
    take_over(bench);
    return retry(bench, 5).outcome == Outcome::overtaken && bench.value_of("a") == "old";
  });
}

TEST_CASE("exactly once: a retry does not run if its result may be missing", "[data]") {
  const auto is_unknown = [](Bench& bench) {
    take_over(bench);
    return retry(bench, 5).outcome == Outcome::unknown && bench.value_of("a") != "new";
  };
  tell("data: a lost result table counts as complete", [&] {
    Bench bench;
    follow(bench, false);
    return is_unknown(bench);
  });
  tell("data: a dropped result counts as never run", [&] {
    Bench bench;
    follow_with_results(bench);
    replicate(bench, 1, 5, "first reply");
    bench.pass(16'000);
    return is_unknown(bench);
  });
  Bench bench;
  follow_with_results(bench);
  replicate(bench, 1, 5, std::nullopt);
  CHECK(is_unknown(bench));
}

TEST_CASE("exactly once: changes from the backlog leave the table incomplete", "[data]") {
  tell("data: a resync keeps the old result table", [] {
    Bench bench;
    follow_with_results(bench);
    bench.say(kSecond, ChangesDropped{});
    bench.say(kSecond, TailChange{.where = bench.where(),
                                  .request = bench.heard<PositionReport>(kSecond).at(0).request,
                                  .of = kFirstEpoch,
                                  .count = 1,
                                  .batch = bench.put("a", "old")});
    take_over(bench);
    return retry(bench, 5).outcome == Outcome::unknown;
  });
}

TEST_CASE("exactly once: results below the floor are dropped", "[data]") {
  Bench bench;
  follow_with_results(bench);
  const size_t before = bench.replicator->memory() - bench.replicator->backlog_bytes();
  for (uint64_t id = 1; id <= 100; ++id) replicate(bench, id, id, std::string(10'000, 'r'), id);
  CHECK(bench.replicator->memory() - bench.replicator->backlog_bytes() < before + 30'000);
  // A floor may overtake the change that it is about.
  bench.say(kThird, RequestFloor{.floor = 102});
  replicate(bench, 101, 101, std::string(10'000, 'r'), 101);
  CHECK(bench.replicator->memory() - bench.replicator->backlog_bytes() < before + 10'000);
}

TEST_CASE("exactly once: the table stays within its limit if the floor is stuck", "[data]") {
  constexpr size_t kBufferLimit = size_t{1} << 20;
  Bench bench(1, 0, kBufferLimit);
  follow_with_results(bench);
  for (uint64_t id = 1; id <= 100; ++id) replicate(bench, id, id, std::string(10'000, 'r'));
  CHECK(bench.replicator->memory() < kBufferLimit / 4);
  take_over(bench);
  CHECK(retry(bench, 1).outcome == Outcome::unknown);
  CHECK(retry(bench, 100).reply.size() == 10'000);
}

TEST_CASE("exactly once: a change carries the earlier replies of its connection", "[data]") {
  const auto carried_ids = [] {
    Bench bench;
    lead(bench);
    send_request(bench, 1, "GET a", {.connection = kConnection, .floor = 1, .lookup = {}});
    send_request(bench, 2, "GET a", {.connection = kConnection + 1, .floor = 1, .lookup = {}});
    send_request(bench, 3, "SET a x",
                 {.connection = kConnection, .floor = 1, .previous = 1, .lookup = {}});
    std::vector<uint64_t> ids;
    for (const ChangeWithResults& change : bench.heard<ChangeWithResults>(kSecond)) {
      for (const RequestResult& one : change.results.value_or(Results()).results) {
        ids.push_back(one.id);
      }
    }
    return ids == std::vector<uint64_t>{1, 3};
  };
  tell("data: a change carries no earlier replies", carried_ids);
  tell("data: a change carries no result", carried_ids);
}

TEST_CASE("exactly once: a change carries no reply of an outdated attempt", "[data]") {
  Bench bench;
  lead(bench);
  send_request(bench, 1, "GET a", {.connection = kConnection, .floor = 1, .lookup = {}});
  const RetryInfo second{.connection = kConnection, .floor = 1, .previous = 1, .lookup = {}};
  send_request(bench, 2, "GET a", second);
  // The next attempt of the second read arrives, but never runs: it names no current epoch.
  bench.say(kThird, RetryableRequest{{.where = {},
                                      .id = 2,
                                      .attempt = 2,
                                      .is_read = true,
                                      .content = "GET a",
                                      .retry = second}});
  send_request(bench, 3, "SET a x",
               {.connection = kConnection, .floor = 1, .previous = 2, .lookup = {}});
  const Results carried = bench.heard<ChangeWithResults>(kSecond).at(0).results.value_or(Results());
  REQUIRE(carried.results.size() == 2);
  CHECK(carried.results[0].id == 1);
  CHECK(carried.results[1].id == 3);
}

TEST_CASE("exactly once: a resync ends with the sender's table", "[data]") {
  Bench bench;
  follow_with_results(bench);
  replicate(bench, 1, 5, "first reply");
  take_over(bench);
  const std::vector<ResyncResults> sent = bench.heard<ResyncResults>(kThird);
  REQUIRE(sent.size() == 1);
  CHECK(sent[0].snapshot.complete_from == kFirstEpoch);
  CHECK(sent[0].snapshot.origins.at(0).results.at(0).reply == "first reply");
}

TEST_CASE("exactly once: a command that ran in place is looked up by its position", "[data]") {
  const auto retry_of = [](uint64_t first, uint64_t last) {
    Bench bench;
    follow(bench);  // no table is needed
    bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "old")});
    take_over(bench);
    return retry(bench, 5,
                 {.in_place = InPlaceRun{.epoch = kFirstEpoch, .first = first, .last = last}});
  };
  const Answer survived = retry_of(1, 1);
  CHECK(survived.outcome == Outcome::done);
  CHECK(survived.reply.empty());
  CHECK(retry_of(1, 2).outcome == Outcome::unknown);
  tell("data: a command that ran in place always survives",
       [&] { return retry_of(2, 2).reply == "OK"; });
}

TEST_CASE("exactly once: a cancelled request that waits for a takeover never runs", "[data]") {
  Bench bench;
  bench.begin_epoch(kSelf, kAll);
  bench.open();
  bench.ask(kThird, 1, "SET a x");
  bench.ask(kThird, 2, "SET b x");
  CHECK(bench.say(kThird, Cancellation{.ids = {1}}));
  bench.report_position(kSecond, {});
  bench.report_position(kThird, {});
  CHECK(bench.value_of("a") == "-");
  CHECK(bench.value_of("b") == "x");
  CHECK_FALSE(bench.say(kThird, Cancellation{.partition = PartitionIndex{9}, .ids = {1}}));
}

}  // namespace
}  // namespace quoris::data::testing
