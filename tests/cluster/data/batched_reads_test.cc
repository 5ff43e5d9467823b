// Messages that cover several partitions: batched reads and acknowledgements.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/cluster/data/bench.h"
#include "tests/cluster/data/story.h"

namespace quoris::data::testing::batched_reads_test {
namespace {

constexpr uint16_t kBatchSize = 4;
const std::vector<PartitionIndex> kBatch = {PartitionIndex{0}, PartitionIndex{1}, PartitionIndex{3},
                                            PartitionIndex{2}};

// This node becomes the primary of all partitions, and completes the first `served` takeovers.
void lead_first(Bench& bench, uint16_t served = kBatchSize) {
  bench.begin_epoch(kSelf, kAll);
  bench.open();
  for (uint16_t i = 0; i < served; ++i) {
    for (const NodeNumber node : {kSecond, kThird}) {
      bench.say(node, PositionReport{.where = bench.where(i), .request = 1, .state = {}});
    }
    bench.say(kSecond, Acknowledged{.where = bench.where(i), .count = 0});
  }
}

// This node becomes an in-sync replica of all partitions.
void follow_all(Bench& bench) {
  bench.begin_epoch(kSecond, kAll);
  bench.open();
  for (const PositionReport& report : bench.heard<PositionReport>(kSecond)) {
    const PartitionEpoch where = report.where;
    bench.say(kSecond, LeafHashes{.where = where, .request = report.request, .hashes = {0}});
    bench.say(kSecond,
              InSync{.where = where, .request = report.request, .state = state_at(where.epoch, 0)});
  }
  static_cast<void>(bench.heard_all(kSecond));
}

// The Bench's executor replies with the value in the last partition.
bool read_batch(Bench& bench, const std::vector<PartitionIndex>& partitions = kBatch) {
  return bench.say(kThird, BatchedRead{{.where = bench.where(),
                                        .id = 1,
                                        .attempt = 1,
                                        .read = Level::quorum,
                                        .is_read = true,
                                        .content = "GET a",
                                        .batched = partitions}});
}

void confirm_map(Bench& bench) {
  for (const MapCheckRequest& check : bench.heard<MapCheckRequest>(kSecond)) {
    bench.say(kSecond, MapCheckReply{.round = check.round, .map = LogIndex{1}});
  }
}

std::vector<Outcome> outcomes(Bench& bench) {
  std::vector<Outcome> all;
  for (const Answer& answer : bench.heard<Answer>(kThird)) all.push_back(answer.outcome);
  return all;
}

TEST_CASE("batched reads: the reply waits for the changes of every partition", "[data]") {
  tell("data: a batched read waits for one partition", [] {
    Bench bench(kBatchSize);
    lead_first(bench);
    bench.say(kSecond,
              Request{.where = bench.where(2), .id = 1, .attempt = 1, .content = "SET a 1"});
    read_batch(bench);
    confirm_map(bench);
    if (!outcomes(bench).empty()) return false;
    bench.say(kSecond, Acknowledgements{{{.where = bench.where(1), .count = 0},
                                         {.where = bench.where(2), .count = 1}}});
    const std::vector<Answer> answers = bench.heard<Answer>(kThird);
    return answers.size() == 1 && answers[0].outcome == Outcome::done && answers[0].reply == "1";
  });
}

TEST_CASE("batched reads: a reply that waits for its map check", "[data]") {
  Bench bench(kBatchSize);
  lead_first(bench);
  read_batch(bench);
  bench.pass(500);
  REQUIRE(outcomes(bench).empty());

  SECTION("leaves when a quorum has confirmed") {
    confirm_map(bench);
    CHECK(outcomes(bench) == std::vector{Outcome::done});
  }
  SECTION("is refused after a second") {
    bench.pass(600);
    CHECK(outcomes(bench) == std::vector{Outcome::refused});
  }
  SECTION("is refused at a new epoch") {
    bench.begin_epoch(GENERATE(kSelf, kSecond), kAll);
    CHECK(outcomes(bench) == std::vector{Outcome::refused});
  }
  SECTION("never reaches the coordinator's next process") {
    bench.restart(kThird);
    confirm_map(bench);
    bench.pass(600);
    CHECK(outcomes(bench).empty());
  }
}

TEST_CASE("batched reads: one partition in a takeover makes the primary refuse", "[data]") {
  Bench bench(kBatchSize);
  lead_first(bench, kBatchSize - 1);
  read_batch(bench);
  CHECK(outcomes(bench) == std::vector{Outcome::refused});
}

TEST_CASE("batched reads: an unknown partition makes a message malformed", "[data]") {
  Bench bench(kBatchSize);
  lead_first(bench);
  SECTION("in a read") {
    CHECK_FALSE(read_batch(bench, {PartitionIndex{0}, PartitionIndex{kBatchSize}}));
  }
  SECTION("in acknowledgements") {
    CHECK_FALSE(bench.say(kSecond, Acknowledgements{{{.where = bench.where(kBatchSize)}}}));
  }
}

TEST_CASE("batched reads: the coordinator ignores an answer after a new epoch", "[data]") {
  Bench bench(kBatchSize);
  follow_all(bench);
  std::vector<Outcome> ends;
  bench.replicator->submit({.is_read = true, .content = "GET a", .batched = kBatch},
                           [&ends](Outcome outcome, std::string&&) { ends.push_back(outcome); });
  bench.turn();
  const BatchedRead sent = bench.heard<BatchedRead>(kSecond).at(0);
  CHECK(sent.batched == kBatch);
  const bool moves_away_and_back = GENERATE(false, true);
  if (moves_away_and_back) {
    bench.begin_epoch(kThird, kAll);
    bench.begin_epoch(kSecond, kAll);
  }
  bench.say(kSecond, Answer{.id = sent.id, .attempt = sent.attempt, .reply = "1"});
  CHECK(ends == std::vector{moves_away_and_back ? Outcome::refused : Outcome::done});
}

TEST_CASE("batched reads: none starts while the node holds a hint", "[data]") {
  tell("data: a batched read overtakes a hint", [] {
    Bench bench(kBatchSize);
    follow_all(bench);
    REQUIRE(bench.replicator->may_batch_reads());
    bench.outbox.begin();
    bench.replicator->hint_delivery().remove("a", {});
    bench.outbox.end();
    return !bench.replicator->may_batch_reads();
  });
}

TEST_CASE("acknowledgements: one message per turn", "[data]") {
  Bench bench(kBatchSize);
  follow_all(bench);
  bench.writes = false;
  for (uint16_t i = 0; i < kBatchSize; ++i) {
    const std::string batch = bench.batch_of({.kind = store::MutationKind::put_string,
                                              .db = DbIndex{i},
                                              .version = store::Version{uint64_t{1} << 40},
                                              .key = "a",
                                              .value = "1"});
    bench.say(kSecond, Change{.where = bench.where(i), .count = 1, .batch = batch});
  }
  bench.writes = true;
  bench.turn();

  std::vector<Acknowledged> all = bench.heard<Acknowledged>(kSecond);
  const std::vector<Acknowledgements> joined = bench.heard<Acknowledgements>(kSecond);
  REQUIRE(joined.size() == 1);
  for (const Acknowledgements& one : joined) all.insert(all.end(), one.all.begin(), one.all.end());
  REQUIRE(all.size() == kBatchSize);
  for (const Acknowledged& one : all) CHECK(one.count == 1);
}

}  // namespace
}  // namespace quoris::data::testing::batched_reads_test
