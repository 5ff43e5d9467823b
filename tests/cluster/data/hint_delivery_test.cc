// Owed writes: what a primary makes of an offer, and what a taker of its answer.
#include <catch2/catch.hpp>

#include "base/planted.h"
#include "tests/cluster/data/bench.h"
#include "tests/cluster/data/story.h"

namespace quoris::data::testing {
namespace {

// Long before the bench's own clock.
constexpr uint64_t kOld = uint64_t{1} << 50;

std::string late_put(const Bench& bench, const std::string& key, uint64_t stamp) {
  return bench.batch_of({.kind = store::MutationKind::put_string,
                         .version = store::Version{kOld + stamp},
                         .key = key,
                         .value = "late"});
}

std::string late_removal(const Bench& bench, const std::string& key, uint64_t stamp) {
  return bench.batch_of({.kind = store::MutationKind::remove,
                         .version = store::Version{kOld + stamp},
                         .key = key,
                         .value = {}});
}

void hint(Bench& bench, NodeNumber from, uint64_t stamp, const std::string& batch) {
  bench.say(from,
            Hint{.where = bench.where(), .stamp = kOld + stamp, .attempt = 7, .batch = batch});
}

// All members know of owed writes, by what they said.
void let_all_speak(Bench& bench) {
  for (const NodeNumber member : {kSecond, kThird}) bench.say(member, Floor{.version = 1});
  bench.pass(1'100);
}

// Owes the removal of a key; its stamp.
uint64_t add_hint(Bench& bench, const std::string& key) {
  bench.outbox.begin();
  bench.replicator->hint_delivery().remove(key, {});
  bench.outbox.end();
  bench.turn();
  return raw(bench.store.versions().last());
}

TEST_CASE("offers: the newest write to a key stays, and so does its removal", "[data]") {
  Bench bench;
  lead(bench);
  hint(bench, kSecond, 20, late_put(bench, "a", 20));
  CHECK(bench.value_of("a") == "late");
  hint(bench, kThird, 40, late_removal(bench, "a", 40));
  CHECK(bench.value_of("a") == "-");
  hint(bench, kSecond, 30, late_put(bench, "a", 30));
  CHECK(bench.value_of("a") == "-");
  // The removal of nothing counts, too.
  const uint64_t count = bench.replica().state().position.count;
  hint(bench, kThird, 60, late_removal(bench, "b", 60));
  CHECK(bench.replica().state().position.count == count + 1);
  hint(bench, kSecond, 50, late_put(bench, "b", 50));
  CHECK(bench.value_of("b") == "-");

  const std::deque<Conflict>& lost = bench.replicator->hint_delivery().conflicts().last();
  REQUIRE(lost.size() == 2);
  CHECK(lost[1].key == "a");
  CHECK(lost[1].lost.begin == "late");
  CHECK(lost[1].kept.is_removal);

  if (!kHasPlantedBugs) return;
  plant_bug("data: removals are not remembered");
  hint(bench, kSecond, 52, late_put(bench, "b", 52));
  plant_bug({});
  CHECK(bench.value_of("b") == "late");
}

TEST_CASE("offers: a write that lost is answered when what beat it is on a quorum", "[data]") {
  Bench bench;
  lead(bench);
  bench.ask(kSecond, 1, "SET a x");
  hint(bench, kThird, 10, late_put(bench, "a", 10));
  CHECK(bench.value_of("a") == "x");
  CHECK(bench.heard<Answer>(kThird).empty());
  bench.acknowledge(kSecond, 1);
  const auto answers = bench.heard<Answer>(kThird);
  REQUIRE(answers.size() == 1);
  CHECK(answers[0].id == kOld + 10);
  CHECK(answers[0].attempt == 7);
  CHECK(answers[0].outcome == Outcome::done);
  CHECK(answers[0].reply == "1");
}

TEST_CASE("offers: nothing is owed before all members know of it", "[data]") {
  Bench bench;
  follow(bench);
  bench.say(kSecond, Floor{.version = 1});
  bench.pass(1'100);
  CHECK_FALSE(bench.replicator->hint_delivery().may_take());
  let_all_speak(bench);
  CHECK(bench.replicator->hint_delivery().may_take());
}

TEST_CASE("offers: a write is owed until its latest offer is answered", "[data]") {
  Bench bench;
  follow(bench);
  let_all_speak(bench);
  const HintStore& hints = bench.replicator->hint_delivery().hints();
  const uint64_t stamp = add_hint(bench, "a");
  CHECK(hints.has(DbIndex{0}, "a"));
  const auto first = bench.heard<Hint>(kSecond);
  REQUIRE(first.size() == 1);
  CHECK(first[0].stamp == stamp);
  bench.pass(1'100);
  CHECK(bench.heard<Hint>(kSecond).empty());

  bench.begin_epoch(kThird, kAll);
  const auto second = bench.heard<Hint>(kThird);
  REQUIRE(second.size() == 1);
  bench.say(kSecond, Answer{.id = stamp, .attempt = first[0].attempt, .reply = "0"});
  bench.pass(50);
  CHECK(hints.size() == 1);
  // One that came to nothing is made again.
  bench.say(
      kThird,
      Answer{.id = stamp, .attempt = second[0].attempt, .outcome = Outcome::refused, .reply = {}});
  bench.pass(50);
  const auto third = bench.heard<Hint>(kThird);
  REQUIRE(third.size() == 1);
  // Until then this node doesn't say that nothing as old will come.
  bench.say(kThird, Floor{.version = 1, .asks = true});
  bench.pass(1'100);
  CHECK(bench.heard<Floor>(kThird).back().version < stamp);
  bench.say(kThird, Answer{.id = stamp, .attempt = third[0].attempt, .reply = "0"});
  bench.pass(50);
  CHECK(hints.size() == 0);
  bench.say(kThird, Floor{.version = 1, .asks = true});
  bench.pass(2'100);
  CHECK(bench.heard<Floor>(kThird).back().version > stamp);
}

TEST_CASE("offers: a confirmed hint is not offered in the next epoch", "[data]") {
  Bench bench;
  follow(bench);
  let_all_speak(bench);
  const uint64_t stamp = add_hint(bench, "a");
  const auto hint_delivery = bench.heard<Hint>(kSecond);
  REQUIRE(hint_delivery.size() == 1);
  bench.say(kSecond, Answer{.id = stamp, .attempt = hint_delivery[0].attempt, .reply = "0"});
  REQUIRE(bench.replicator->hint_delivery().hints().size() == 1);
  bench.begin_epoch(kThird, kAll);
  bench.pass(50);
  CHECK(bench.heard<Hint>(kThird).empty());
  CHECK(bench.replicator->hint_delivery().hints().size() == 0);
}

TEST_CASE("offers: a primary sends its newest version in front of an answer", "[data]") {
  Bench bench;
  lead(bench);
  bench.ask(kThird, 1, "SET a x");
  const uint64_t written = raw(bench.store.versions().last());
  bench.acknowledge(kSecond, 1);
  uint64_t told = 0;
  std::optional<uint64_t> told_at_answer;
  for (const Item& item : bench.heard_all(kThird)) {
    if (const auto* newest = std::get_if<NewestVersion>(&item)) told = newest->version;
    if (std::holds_alternative<Answer>(item)) told_at_answer = told;
  }
  CHECK(told_at_answer.value_or(0) >= written);
}

TEST_CASE("offers: who took a write at ANY counts in no quorum", "[data]") {
  Bench bench;
  lead(bench);
  hint(bench, kThird, 10, late_put(bench, "a", 10));
  bench.ask(kSecond, 1, "SET a x");
  CHECK(bench.heard<Answer>(kThird).empty());
  CHECK(bench.heard<Answer>(kSecond).empty());
  bench.acknowledge(kThird, 1);
  CHECK(bench.heard<Answer>(kThird).size() == 1);
  CHECK(bench.heard<Answer>(kSecond).empty());
  bench.acknowledge(kThird, 2);
  CHECK(bench.heard<Answer>(kSecond).size() == 1);
}

TEST_CASE("offers: a clock that jumps makes no later write older", "[data]") {
  constexpr int64_t kHourMs = 3'600'000;
  Bench bench;
  follow(bench);
  let_all_speak(bench);
  uint64_t last = add_hint(bench, "a");
  for (const int64_t off_ms : {-kHourMs, kHourMs, -kHourMs, int64_t{0}}) {
    bench.clock_off_ms = off_ms;
    const uint64_t stamp = add_hint(bench, "a");
    CHECK(stamp > last);
    last = stamp;
  }
  // Nor than what this node has said of the writes that it will take.
  for (const Hint& hint : bench.heard<Hint>(kSecond)) {
    bench.say(kSecond, Answer{.id = hint.stamp, .attempt = hint.attempt, .reply = "0"});
  }
  bench.pass(50);
  REQUIRE(bench.replicator->hint_delivery().hints().size() == 0);
  bench.say(kThird, Floor{.version = 1, .asks = true});
  bench.pass(2'100);
  const uint64_t promised = bench.heard<Floor>(kThird).back().version;
  CHECK(promised >= last);
  bench.clock_off_ms = -kHourMs;
  CHECK(add_hint(bench, "b") > promised);
}

TEST_CASE("offers: requests don't overtake a long list of owed writes", "[data]") {
  Bench bench;
  follow(bench);
  let_all_speak(bench);
  bench.link(kSecond, false);
  constexpr size_t kWrites = 2'500;
  for (size_t i = 0; i < kWrites; ++i) add_hint(bench, "k" + std::to_string(i));
  bench.replicator->submit({.connection = 1, .content = "GET k0"}, [](Outcome, std::string&&) {});
  bench.link(kSecond, true);
  bench.turn();
  size_t hints_sent = 0;
  for (int i = 0; i < 20; ++i) {
    hints_sent += bench.heard<Hint>(kSecond).size();
    if (!bench.heard<RetryableRequest>(kSecond).empty()) break;
    hints_sent += bench.heard<Hint>(kSecond).size();
    bench.pass(25);
  }
  CHECK(hints_sent == kWrites);
}

TEST_CASE("offers: a local command does not overtake a hint behind a write at ALL", "[data]") {
  tell("data: a hint waits like a request", [] {
    Bench bench;
    lead(bench);
    let_all_speak(bench);
    bench.ask(kSecond, 1, "SET a x");
    bench.link(kThird, false);
    bench.replicator->submit({.connection = 1, .write = Level::all, .content = "SET b x"},
                             [](Outcome, std::string&&) {});
    bench.turn();
    add_hint(bench, "a");
    bench.turn();
    REQUIRE(bench.value_of("b") == "-");
    REQUIRE(bench.replicator->local_runs().begin_run(PartitionIndex{0}, 2, Level::quorum,
                                                     Level::quorum, false));
    return bench.value_of("a") == "-";
  });
}

TEST_CASE("offers: a read that its primary's restart has lost follows the hint again", "[data]") {
  tell("data: a repeated read overtakes a hint", [] {
    Bench bench;
    follow(bench);
    let_all_speak(bench);
    add_hint(bench, "a");
    bench.replicator->submit({.connection = 1, .is_read = true, .content = "GET a"},
                             [](Outcome, std::string&&) {});
    bench.turn();
    REQUIRE(bench.heard<IndependentRead>(kSecond).size() == 1);
    bench.restart(kSecond, kThird);
    bool is_hint_sent = false;
    for (const Item& item : bench.heard_all(kThird)) {
      if (std::holds_alternative<IndependentRead>(item)) return is_hint_sent;
      is_hint_sent = is_hint_sent || std::holds_alternative<Hint>(item);
    }
    return false;
  });
}

TEST_CASE("offers: an overloaded primary refuses no hint", "[data]") {
  tell("data: a hint waits like a request", [] {
    // With the usual buffer limit, requests would wait before the partition is overloaded.
    Bench bench(1, size_t{1} << 20, size_t{1} << 30);
    lead(bench);
    bench.ask(kSecond, 1, "SET large " + std::string(size_t{1} << 20, 'x'));
    for (uint64_t id = 2; id < 70; ++id) bench.ask(kSecond, id, "GET large");
    REQUIRE(!bench.replicator->local_runs().begin_run(PartitionIndex{0}, 2, Level::quorum,
                                                      Level::quorum, false));
    hint(bench, kThird, 10, late_put(bench, "a", 10));
    return bench.value_of("a") == "late";
  });
}

TEST_CASE("offers: removals are forgotten when all members have spoken", "[data]") {
  Bench bench;
  lead(bench);
  let_all_speak(bench);
  hint(bench, kThird, 40, late_removal(bench, "a", 40));
  const Tombstones& tombstones = bench.replicator->hint_delivery().tombstones();
  bench.say(kSecond, Floor{.version = kOld + 100});
  bench.say(kThird, Floor{.version = kOld + 39});
  bench.pass(1'100);
  CHECK(tombstones.size() == 1);
  bench.say(kThird, Floor{.version = kOld + 40});
  bench.pass(1'100);
  CHECK(tombstones.is_empty());
}

TEST_CASE("offers: a copy that comes into line by a walk learns of removals", "[data]") {
  Bench bench;
  lead(bench);
  hint(bench, kSecond, 40, late_removal(bench, "a", 40));
  bench.report_position(kThird, {}, 2);
  const std::vector<ResyncTombstones> all = bench.heard<ResyncTombstones>(kThird);
  REQUIRE_FALSE(all.empty());
  const ResyncTombstones& told = all.back();
  REQUIRE(told.tombstones.keys.size() == 1);

  Bench other;
  other.begin_epoch(kSecond, kAll);
  other.open();
  const uint64_t request = other.heard<PositionReport>(kSecond).at(0).request;
  other.say(
      kSecond,
      ResyncTombstones{.where = other.where(), .request = request, .tombstones = told.tombstones});
  other.say(kSecond, InSync{.where = other.where(),
                            .request = request,
                            .state = state_at(other.where().epoch, 1),
                            .is_empty = true});
  REQUIRE(other.replica().is_in_sync());
  CHECK(other.replicator->hint_delivery().tombstones().whole(PartitionIndex{0}) == told.tombstones);
}

TEST_CASE("offers: what primaries make of them shows when a rule is taken out", "[data]") {
  tell("data: an offer is answered at once", [] {
    Bench bench;
    lead(bench);
    hint(bench, kThird, 10, late_put(bench, "a", 10));
    return bench.heard<Answer>(kThird).empty();
  });
  tell("data: an owed removal of nothing is no change", [] {
    Bench bench;
    lead(bench);
    hint(bench, kThird, 60, late_removal(bench, "a", 60));
    hint(bench, kSecond, 50, late_put(bench, "a", 50));
    return bench.value_of("a") == "-";
  });
  tell("data: a walk brings no memory of removals", [] {
    Bench bench;
    lead(bench);
    hint(bench, kSecond, 40, late_removal(bench, "a", 40));
    bench.report_position(kThird, {}, 2);
    return !bench.heard<ResyncTombstones>(kThird).empty();
  });
  tell("data: removals are forgotten before all members have spoken", [] {
    Bench bench;
    lead(bench);
    let_all_speak(bench);
    hint(bench, kThird, 40, late_removal(bench, "a", 40));
    bench.pass(1'100);
    return bench.replicator->hint_delivery().tombstones().size() == 1;
  });
}

TEST_CASE("offers: a write is offered once in an epoch", "[data]") {
  tell("data: a write is offered all the time", [] {
    Bench bench;
    follow(bench);
    let_all_speak(bench);
    add_hint(bench, "a");
    REQUIRE(!bench.heard<Hint>(kSecond).empty());
    bench.pass(500);
    return bench.heard<Hint>(kSecond).empty();
  });
}

TEST_CASE("offers: until it is safe that a write is forgotten it may come again", "[data]") {
  tell("data: what is forgotten needn't be safe", [] {
    Bench bench;
    follow(bench);
    let_all_speak(bench);
    const uint64_t stamp = add_hint(bench, "a");
    const auto hint_delivery = bench.heard<Hint>(kSecond);
    REQUIRE(hint_delivery.size() == 1);
    bench.syncs = false;
    bench.say(kSecond, Answer{.id = stamp, .attempt = hint_delivery[0].attempt, .reply = "0"});
    bench.pass(50);
    REQUIRE(bench.replicator->hint_delivery().hints().size() == 0);
    bench.say(kThird, Floor{.version = 1, .asks = true});
    bench.pass(2'100);
    return bench.heard<Floor>(kThird).back().version < stamp;
  });
}

TEST_CASE("offers: a write is newer than all that this node has heard of", "[data]") {
  tell("data: a clock doesn't pass what it hears", [] {
    Bench bench;
    follow(bench);
    let_all_speak(bench);
    // With the answer to a write that another node's clock has stamped an hour ahead.
    const uint64_t hour = uint64_t{3'600'000} << (64 - store::kVersionMsBits);
    const uint64_t newest = add_hint(bench, "a") + hour;
    bench.say(kSecond, NewestVersion{.version = newest});
    return add_hint(bench, "b") > newest;
  });
}

TEST_CASE("offers: that an answer to an earlier one counts shows", "[data]") {
  tell("data: the answer to an earlier offer counts", [] {
    Bench bench;
    follow(bench);
    let_all_speak(bench);
    const uint64_t stamp = add_hint(bench, "a");
    const auto first = bench.heard<Hint>(kSecond);
    REQUIRE(first.size() == 1);
    bench.begin_epoch(kThird, kAll);
    bench.say(kSecond, Answer{.id = stamp, .attempt = first[0].attempt, .reply = "0"});
    bench.pass(50);
    return bench.replicator->hint_delivery().hints().size() == 1;
  });
}

}  // namespace
}  // namespace quoris::data::testing
