// What a node makes of what other members say, of their ends, and of their silence.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "base/planted.h"
#include "tests/cluster/data/bench.h"

namespace quoris::data::testing {
namespace {

TEST_CASE("members: the next process gets no answer to what the last one asked", "[data]") {
  // If it still waited for the end of a takeover. (stories_test.cc has what was executed.)
  Bench bench;
  lead(bench);
  bench.begin_epoch(kSelf, kAll);
  bench.ask(kSecond, 2, "SET a y");
  bench.restart(kSecond);
  bench.report_position(kThird, bench.replica().state());
  bench.acknowledge(kThird, bench.replica().state().position.count);
  CHECK(bench.heard<Answer>(kSecond).empty());
}

// Whether a write is answered during a move that has all copies in line, but no end, while only the
// old replica has the write.
bool answers_without_newcomers(Bench& bench) {
  bench.begin_epoch(kSelf, {kSelf}, {kSecond, kThird});
  bench.open();
  for (const NodeNumber newcomer : {kSecond, kThird}) {
    bench.report_position(newcomer, {});
    bench.acknowledge(newcomer, 0);
  }
  bench.pass(1'100);  // requests don't wait for the move's end any more
  bench.ask(kSecond, 1, "SET a x");
  REQUIRE(bench.value_of("a") == "x");
  return !bench.heard<Answer>(kSecond).empty();
}

TEST_CASE("members: newcomers of a move count once all of them are in line", "[data]") {
  Bench bench;
  CHECK_FALSE(answers_without_newcomers(bench));
  bench.acknowledge(kSecond, 1);
  CHECK(bench.heard<Answer>(kSecond).empty());
  bench.acknowledge(kThird, 1);
  CHECK(bench.heard<Answer>(kSecond).size() == 1);

  if (!kHasPlantedBugs) return;
  Bench broken;
  plant_bug("data: newcomers never count");
  const bool is_found = answers_without_newcomers(broken);
  plant_bug({});
  CHECK(is_found);
}

TEST_CASE("members: a write that can't end is given up like its client gives it up", "[data]") {
  Bench bench;
  lead(bench);
  bench.ask(kSecond, 1, "SET a x", Level::all);
  bench.acknowledge(kSecond, 1);
  bench.pass(member::Timeouts::kDefaultUs / 1'000 + 100);
  const auto answers = bench.heard<Answer>(kSecond);
  REQUIRE(answers.size() == 1);
  CHECK(answers[0].outcome == Outcome::uncertain);
}

TEST_CASE("members: a write that needs all copies is refused while one is away", "[data]") {
  Bench bench;
  lead(bench);
  bench.link(kThird, false);
  const auto fate = [&](uint64_t id) {
    bench.ask(kSecond, id, "SET a x", Level::all);
    const auto answers = bench.heard<Answer>(kSecond);
    return answers.size() == 1 ? answers[0].outcome : Outcome::done;
  };
  // It may be back in a moment.
  bench.ask(kSecond, 1, "SET a x", Level::all);
  CHECK(bench.heard<Answer>(kSecond).empty());
  bench.pass(300);
  CHECK(bench.heard<Answer>(kSecond).at(0).outcome == Outcome::unavailable);
  CHECK(fate(2) == Outcome::unavailable);
  CHECK(bench.value_of("a") == "-");
  bench.link(kThird, true);
  bench.ask(kSecond, 3, "SET a x", Level::all);
  CHECK(bench.value_of("a") == "x");
}

TEST_CASE("members: a write that needs all copies waits shortly for one, and its node behind it",
          "[data]") {
  Bench bench;
  lead(bench);
  // As after the beginning of an epoch, or of a move.
  bench.report_position(kThird, bench.replica().state(), 2);
  bench.ask(kSecond, 1, "SET a 1", Level::all);
  bench.ask(kSecond, 2, "SET a 2");
  bench.ask(kThird, 1, "SET b 1");
  CHECK(bench.value_of("a") == "-");
  CHECK(bench.value_of("b") == "1");
  bench.acknowledge(kThird, 1);
  CHECK(bench.value_of("a") == "2");
  bench.acknowledge(kSecond, 3);
  bench.acknowledge(kThird, 3);
  auto answers = bench.heard<Answer>(kSecond);
  REQUIRE(answers.size() == 2);
  CHECK(answers[0].outcome == Outcome::done);

  // One that doesn't come is given up, and the others go on.
  bench.link(kThird, false);
  bench.ask(kSecond, 3, "SET a 3", Level::all);
  bench.ask(kSecond, 4, "SET b 4");
  CHECK(bench.value_of("b") == "1");
  bench.pass(300);
  CHECK(bench.value_of("a") == "2");
  CHECK(bench.value_of("b") == "4");
  answers = bench.heard<Answer>(kSecond);
  REQUIRE(!answers.empty());
  CHECK(answers[0].id == 3);
  CHECK(answers[0].outcome == Outcome::unavailable);
}

TEST_CASE("members: a write that needs all copies doesn't wait for newcomers of a move", "[data]") {
  Bench bench;
  bench.begin_epoch(kSelf, {kSelf, kSecond}, kAll);
  bench.open();
  bench.report_position(kSecond, {});
  bench.acknowledge(kSecond, 0);
  bench.ask(kSecond, 1, "SET a x", Level::all);
  CHECK(bench.value_of("a") == "x");
  bench.acknowledge(kSecond, 1);
  CHECK(bench.heard<Answer>(kSecond).size() == 1);
}

TEST_CASE("members: a write that needs all copies is refused while one acknowledges nothing",
          "[data]") {
  Bench bench;
  lead(bench);
  const auto fate = [&](uint64_t id) {
    bench.ask(kSecond, id, fmt::format("SET a {}", id), Level::all);
    const auto answers = bench.heard<Answer>(kSecond);
    return answers.empty() ? Outcome::done : answers.back().outcome;
  };
  // The disk of the third stands still. Nobody knows yet.
  CHECK(fate(1) == Outcome::done);
  bench.acknowledge(kSecond, 1);
  bench.pass(900);
  CHECK(fate(2) == Outcome::done);
  bench.pass(200);
  CHECK(fate(3) == Outcome::done);
  CHECK(bench.value_of("a") == "2");
  bench.pass(300);
  CHECK(fate(4) == Outcome::unavailable);
  CHECK(bench.value_of("a") == "2");
  // Other levels don't mind.
  bench.ask(kSecond, 5, "SET a 5");
  bench.acknowledge(kSecond, 3);
  const auto answers = bench.heard<Answer>(kSecond);
  REQUIRE(answers.size() == 1);
  CHECK(answers[0].outcome == Outcome::done);
  // It is slow, but writes.
  bench.acknowledge(kThird, 1);
  CHECK(fate(6) == Outcome::done);
  CHECK(bench.value_of("a") == "6");
}

TEST_CASE("members: a write that needs all copies ends if one lacks again as it is let go",
          "[data]") {
  // The third counts as standing still from one of a tick's looks at the clock on: each in turn.
  const uint64_t before_us = GENERATE(range(0U, 20U));
  CAPTURE(before_us);
  Bench bench;
  lead(bench);
  const uint64_t stands_still_us = bench.now_us + 1'000'000;
  bench.ask(kSecond, 1, "SET a 1");
  bench.acknowledge(kSecond, 1);
  bench.pass(900);
  bench.link(kThird, false);
  bench.ask(kSecond, 2, "SET a 2", Level::all);
  bench.link(kThird, true);
  REQUIRE(bench.value_of("a") == "1");

  bench.now_us = stands_still_us - before_us;
  bench.us_of_look = 1;
  bench.replicator->tick();
  bench.ask(kSecond, 3, "SET b 3");
  bench.pass(300);
  CHECK(bench.value_of("b") == "3");
}

TEST_CASE("members: a partition is given away only to a copy that is in line", "[data]") {
  Bench bench;
  lead(bench);
  bench.report_position(kThird, {}, 2);
  bench.replicator->hand_over(PartitionIndex{0}, kThird);
  bench.ask(kSecond, 1, "SET a x");
  CHECK(bench.value_of("a") == "x");
  bench.replicator->hand_over(PartitionIndex{0}, kSecond);
  bench.ask(kSecond, 2, "SET a y");
  CHECK(bench.value_of("a") == "x");
}

TEST_CASE("members: reads at ONE don't keep a partition on a node whose disk fails", "[data]") {
  Bench bench;
  lead(bench);
  bench.writes = false;
  bench.ask(kSecond, 1, "SET a x");
  bench.ask(kSecond, 2, "GET a", Level::one);
  CHECK(bench.heard<Answer>(kSecond).empty());
  bench.acknowledge(kSecond, 1);
  bench.acknowledge(kThird, 1);
  CHECK(bench.heard<Answer>(kSecond).size() == 2);
  bench.replicator->hand_over(PartitionIndex{0}, kSecond);
  CHECK(bench.drained == 1);
}

TEST_CASE("members: what waits for a takeover has a limit in bytes", "[data]") {
  Bench bench;
  bench.begin_epoch(kSelf, kAll);
  bench.open();
  const std::string large = "SET a " + std::string(size_t{5} << 20, 'x');
  for (uint64_t id = 1; id <= 5; ++id) bench.ask(kSecond, id, large);
  const auto answers = bench.heard<Answer>(kSecond);
  REQUIRE(answers.size() == 1);
  CHECK(answers[0].outcome == Outcome::refused);
}

TEST_CASE("members: one that is away is not asked at each read", "[data]") {
  Bench bench;
  lead(bench);
  bench.link(kThird, false);
  for (uint64_t id = 1; id <= 100; ++id) bench.ask(kSecond, id, "GET a");
  bench.link(kThird, true);
  bench.turn();
  CHECK(bench.heard<MapCheckRequest>(kThird).size() <= 1);
}

TEST_CASE("members: a read asks again when its question was lost with a process", "[data]") {
  Bench bench;
  lead(bench);
  bench.ask(kSecond, 1, "GET a");
  bench.restart(kThird);
  bench.pass(100);
  const auto questions = bench.heard<MapCheckRequest>(kThird);
  REQUIRE(!questions.empty());
  bench.say(kThird, MapCheckReply{.round = questions.back().round, .map = LogIndex{1}});
  CHECK(bench.heard<Answer>(kSecond).size() == 1);
}

TEST_CASE("members: a primary that is away is not told again and again", "[data]") {
  Bench bench;
  bench.begin_epoch(kSecond, kAll);
  bench.open();
  bench.link(kSecond, false);
  bench.pass(60'000);
  bench.link(kSecond, true);
  bench.turn();
  CHECK(bench.heard<PositionReport>(kSecond).size() <= 2);
}

TEST_CASE("members: a walk has time for a large value", "[data]") {
  Bench bench;
  bench.begin_epoch(kSecond, kAll);
  bench.open();
  const uint64_t request = bench.heard<PositionReport>(kSecond).at(0).request;
  bench.say(kSecond, LeafHashes{.where = bench.where(), .request = request, .hashes = {1}});
  bench.pass(3'000);
  CHECK(bench.heard<PositionReport>(kSecond).empty());
}

TEST_CASE("members: a takeover has time for a large value", "[data]") {
  Bench bench;
  bench.begin_epoch(kSelf, kAll);
  bench.open();
  size_t fetches = 0;
  for (int i = 0; i < 100; ++i) {
    bench.report_position(kSecond, state_at(Epoch{1}, 5));
    bench.report_position(kThird, state_at(Epoch{1}, 4));
    bench.pass(100);
    fetches += bench.heard<Fetch>(kSecond).size() + bench.heard<Fetch>(kThird).size();
  }
  CHECK(fetches <= 7);
}

TEST_CASE("members: a copy that says it has forgotten everything says so until it is in line",
          "[data]") {
  Bench bench;
  bench.replicator->restore({}, false, true);
  bench.turn();
  // At the next, harmless start.
  CHECK(bench.logged_state().claim == kMaxPosition);
  // An entry of before it became a replica.
  bench.begin_epoch(kSecond, {kSecond, kThird});
  bench.begin_epoch(kSecond, kAll);
  bench.open();
  const auto position_reports = bench.heard<PositionReport>(kSecond);
  REQUIRE(!position_reports.empty());
  CHECK(position_reports.back().state.claim == kMaxPosition);
}

TEST_CASE("members: a change above the limit of memory is not remembered", "[data]") {
  Bench bench(1, 1'000);
  lead(bench);
  const ReplicaState before = bench.replica().state();
  bench.ask(kSecond, 1, "SET a " + std::string(5'000, 'x'));
  bench.report_position(kThird, before, 2);
  CHECK(bench.heard<TailChange>(kThird).empty());
  CHECK(bench.heard<LeafHashes>(kThird).back().request == 2);
}

TEST_CASE("members: a tail may be longer than the limit of the send queue", "[data]") {
  Bench bench(1, size_t{1} << 20, 30'000);
  lead(bench);
  const ReplicaState before = bench.replica().state();
  for (uint64_t id = 1; id <= 50; ++id) {
    bench.ask(kSecond, id, "SET a " + std::string(1'000, 'x'));
    bench.acknowledge(kSecond,
                      bench.replica().state().position.count);  // or further writes would wait
  }
  REQUIRE(bench.heard<ChangesDropped>(kThird).size() == 1);
  bench.report_position(kThird, before, 2);
  CHECK(bench.heard<ChangesDropped>(kThird).empty());
  CHECK(bench.heard<TailChange>(kThird).size() == 50);
  CHECK(bench.heard<InSync>(kThird).back().request == 2);
}

TEST_CASE("members: a database may be flushed during a walk", "[data]") {
  Bench bench;
  follow(bench);
  bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = bench.put("a", "1")});
  REQUIRE(bench.value_of("a") == "1");

  bench.begin_epoch(kThird, kAll);
  const PartitionEpoch where = bench.where();
  const uint64_t request = bench.heard<PositionReport>(kThird).at(0).request;
  bench.say(kThird, LeafHashes{.where = where, .request = request, .count = 1, .hashes = {1}});
  const std::string flush = bench.batch_of({.kind = store::MutationKind::flush,
                                            .version = store::Version{uint64_t{1} << 50},
                                            .key = {},
                                            .value = {}});
  bench.say(kThird, Change{.where = where, .count = 2, .batch = flush});
  // What is left is soon compared, so the copy begins anew.
  const auto again = bench.heard<PositionReport>(kThird);
  REQUIRE(again.size() == 1);
  CHECK(bench.replica().state().position.count == 1);
  bench.say(kThird, InSync{.where = where,
                           .request = again[0].request,
                           .state = state_at(where.epoch, 2),
                           .is_empty = true});
  CHECK(bench.replica().is_in_sync());
  CHECK(bench.value_of("a") == "-");
}

TEST_CASE("members: frames that wait for a map are held once, however often they come", "[data]") {
  Bench bench;
  bench.begin_epoch(kSecond, kAll);
  bench.open();
  Pipe pipe;
  for (int i = 0; i < 10; ++i) {
    pipe.add(EncodedItem(Item(MapCheckRequest{.round = 1})));
    pipe.resend();
    Frame frame{.from = BootNumber{1}, .to = BootNumber{1}, .map = LogIndex{9}, .parts = {}};
    while (pipe.next(frame)) REQUIRE(bench.replicator->on_frame(kThird, frame));
  }
  CHECK(bench.replicator->peers().held_frames() == 1);
}

TEST_CASE("members: a version behind which there is none is refused", "[data]") {
  Bench bench;
  follow(bench);
  const std::string last = bench.batch_of({.kind = store::MutationKind::put_string,
                                           .version = store::Version{~uint64_t{0}},
                                           .key = "a",
                                           .value = "x"});
  bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = last});
  CHECK(!bench.replica().is_in_sync());
  CHECK(bench.value_of("a") == "-");
}

TEST_CASE("members: a change of nothing is none", "[data]") {
  Bench bench;
  follow(bench);
  bench.say(kSecond, Change{.where = bench.where(), .count = 1, .batch = {}});
  CHECK(bench.logged_state().position == bench.replica().state().position);
}

TEST_CASE("members: a copy whose disk stands still takes no changes without end", "[data]") {
  Bench bench;
  follow(bench);
  const auto change = [&](uint64_t count) {
    bench.say(kSecond, Change{.where = bench.where(),
                              .count = count,
                              .batch = bench.put("a", std::to_string(count))});
  };
  change(1);
  bench.room_left = 0;
  const size_t logged = bench.logged();
  change(2);
  bench.pass(5'000);
  CHECK(bench.logged() == logged);
  CHECK(bench.heard<PositionReport>(kSecond).empty());
  // A little room would soon be taken again.
  bench.room_left = size_t{1} << 20;
  change(3);
  bench.pass(5'000);
  CHECK(bench.value_of("a") == "1");
  CHECK(bench.heard<PositionReport>(kSecond).empty());
  bench.room_left = size_t{1} << 30;
  bench.pass(25);
  const auto position_reports = bench.heard<PositionReport>(kSecond);
  REQUIRE(position_reports.size() == 1);
  CHECK(position_reports[0].state == state_at(bench.where().epoch, 1));
  for (const uint64_t count : {2, 3}) {
    bench.say(kSecond, TailChange{.where = bench.where(),
                                  .request = position_reports[0].request,
                                  .of = bench.where().epoch,
                                  .count = count,
                                  .batch = bench.put("a", std::to_string(count))});
  }
  bench.say(kSecond, InSync{.where = bench.where(),
                            .request = position_reports[0].request,
                            .state = state_at(bench.where().epoch, 3)});
  CHECK(bench.replica().is_in_sync());
  CHECK(bench.value_of("a") == "3");
}

TEST_CASE("members: levels and outcomes that there are not make no sense", "[data]") {
  Bench bench;
  lead(bench);
  const Request request{
      .where = bench.where(), .id = 1, .attempt = 1, .write = Level{9}, .content = "SET a x"};
  CHECK_FALSE(bench.say(kSecond, request));
  CHECK_FALSE(
      bench.say(kSecond, Answer{.id = 1, .attempt = 1, .outcome = Outcome{99}, .reply = {}}));
}

TEST_CASE("members: a list of leaves that there are not ends a walk like an empty one", "[data]") {
  Bench bench;
  lead(bench);
  bench.ask(kSecond, 1, "SET a " + std::string(600'000, 'x'));
  bench.report_position(kThird, {}, 2);
  bench.say(kThird, DifferingLeaves{.where = bench.where(),
                                    .request = 2,
                                    .until = 1,
                                    .leaves = {{.leaf = 0, .keys = {}},
                                               {.leaf = 0, .keys = {}},
                                               {.leaf = 5'000, .keys = {}}}});
  CHECK(bench.heard<LeafValues>(kThird).size() == 19);  // the one value, in parts of 32 KiB
  const auto lines = bench.heard<InSync>(kThird);
  REQUIRE(!lines.empty());
  CHECK(lines.back().request == 2);
}

}  // namespace
}  // namespace quoris::data::testing
