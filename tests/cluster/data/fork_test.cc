// The seal and the fork on one node: docs/internals/rebalancing.md, "The split".
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "cluster/topology/split.h"
#include "tests/cluster/data/bench.h"
#include "tests/fails_with.h"

namespace quoris::data::testing::fork_test {
namespace {

// After the split, the key b is in partition 0, and x and all keys with the tag {x} in partition 3.
constexpr uint16_t kCapacity = 4;
constexpr uint16_t kOfX = 3;

struct Growable {
  Growable() {
    bench.edit_map = [this](topology::ClusterMap& map) {
      map.settings = topology::growable_settings(kCapacity);
      if (is_split) return;
      map.partitions.resize(1);
      const topology::SplitState state{.phase = phase, .epoch = map.partitions.front().epoch};
      map.put_setting(topology::kSplitSetting, encode_fields(state));
    };
  }

  void split(NodeNumber primary) {
    for (const NodeNumber node : {kSecond, kThird}) static_cast<void>(bench.heard_all(node));
    is_split = true;
    bench.begin_epoch(primary, kAll);
  }

  // Lets this node finish the takeover of a partition.
  void report_same_position(uint16_t partition = 0, NodeNumber from = kSecond) {
    bench.say(from, PositionReport{.where = bench.where(partition),
                                   .request = 1,
                                   .state = bench.replica(partition).state()});
  }

  void receive(const std::string& key) {
    bench.say(kSecond, Change{.where = bench.where(),
                              .count = bench.replica().state().position.count + 1,
                              .batch = bench.put(key, "old")});
  }

  void submit(Command command) {
    bench.replicator->submit(std::move(command), [this](Outcome outcome, std::string&&) {
      outcomes.push_back(outcome);
    });
    bench.turn();
  }

  Bench bench{kCapacity, size_t{1} << 20, Pipe::kWaitingMax, {.bytes_at_once = 256}, nullptr, true};
  topology::SplitPhase phase = topology::SplitPhase::none;
  bool is_split = false;
  std::vector<Outcome> outcomes;
};

// --- the seal -----------------------------------------------------------------------------------

TEST_CASE_METHOD(Growable, "seal: the primary never runs a request in a sealed epoch", "[data]") {
  fails_with("split: a sealed primary serves requests");
  lead(bench);
  phase = topology::SplitPhase::sealed;
  bench.begin_epoch(kSelf, kAll);
  report_same_position();
  bench.acknowledge(kSecond, 0);
  bench.ask(kSecond, 1, "SET x new");
  bench.pass(10'000);
  CHECK(bench.value_of("x") == "-");
  phase = topology::SplitPhase::none;
  bench.begin_epoch(kSelf, kAll);
  report_same_position();
  bench.ask(kSecond, 2, "SET x new");
  CHECK(bench.value_of("x") == "new");
}

TEST_CASE_METHOD(Growable, "seal: the split waits until a majority has fsynced", "[data]") {
  fails_with("split: a seal needs no majority");
  const auto is_durable = [this] {
    bench.pass(200);
    return bench.replicator->is_seal_durable(bench.where().epoch);
  };
  lead(bench);
  CHECK_FALSE(is_durable());
  phase = topology::SplitPhase::sealed;
  bench.syncs = false;
  bench.begin_epoch(kSelf, kAll);
  report_same_position();
  bench.acknowledge(kSecond, 0);
  CHECK_FALSE(is_durable());
  bench.syncs = true;
  CHECK(is_durable());
}

// --- replicas -----------------------------------------------------------------------------------

TEST_CASE_METHOD(Growable, "fork: one batch of the log divides keys and states", "[data]") {
  fails_with("fork: keys and states are separate batches");
  follow(bench);
  receive("b");
  receive("x");
  CHECK(bench.replicator->count() == 1);
  const size_t before = bench.logged();
  split(kSecond);
  CHECK(bench.logged() == before + 1);
  CHECK(bench.value_of("b") == "old");
  CHECK(bench.value_of("x") == "-");
  CHECK(bench.value_of("x", kOfX) == "old");
  for (uint16_t i = 0; i < kCapacity; ++i) CHECK(bench.logged_state(i) == state_at(Epoch{1}, 2));
}

TEST_CASE_METHOD(Growable, "fork: a late node forks before it drops a moved partition", "[data]") {
  fails_with("fork: the map takes effect before the fork");
  follow(bench);
  receive("b");
  receive("x");
  bench.edit_map = [](topology::ClusterMap& map) {
    map.partitions[0].replicas = {kSecond, kThird};
  };
  split(kSecond);
  CHECK(bench.value_of("b") == "-");
  CHECK(bench.value_of("x", kOfX) == "old");
}

TEST_CASE_METHOD(Growable, "fork: each partition reports this replica's own state", "[data]") {
  fails_with("fork: new replicas count as complete");
  fails_with("fork: new replicas claim the newest epoch");
  bench.replicator->restore({state_at(Epoch{1}, 7)}, true, false);
  const ReplicaState truncated = bench.replica().state();
  bench.begin_epoch(kSecond, kAll);
  bench.begin_epoch(kSecond, kAll);
  bench.open();
  split(kSecond);
  const std::vector<PositionReport> reports = bench.heard<PositionReport>(kSecond);
  CHECK(reports.size() == kCapacity);
  for (const PositionReport& report : reports) CHECK(report.state == truncated);
}

TEST_CASE_METHOD(Growable, "fork: a committed installation ends first", "[data]") {
  fails_with("fork: an installation spans the fork");
  constexpr size_t kKeys = 20;

  struct StallingLog final : store::BatchListener {
    explicit StallingLog(Bench& stalled) : node(stalled) {}

    void on_batch(std::span<const store::Mutation> /*batch*/) override {
      if (node.replica().is_installing() && !std::exchange(has_stalled, true)) node.room_left = 0;
    }

    void on_turn_end() override {}

    Bench& node;
    bool has_stalled = false;
  } log(bench);

  bench.outbox.add_listener(log);
  follow(bench);
  bench.begin_epoch(kSecond, kAll);
  const PartitionEpoch where = bench.where();
  const uint64_t request = bench.heard<PositionReport>(kSecond).back().request;
  bench.say(kSecond, LeafHashes{.where = where, .request = request, .hashes = {1}});
  for (size_t i = 1; i <= kKeys; ++i) {
    bench.say(kSecond,
              LeafValues{.where = where,
                         .request = request,
                         .until = i == kKeys ? 1U : 0U,
                         .removed = {},
                         .batch = bench.put(fmt::format("{{x}}{}", i), std::string(99, 'v'))});
  }
  bench.say(kSecond, InSync{.where = where, .request = request, .state = state_at(where.epoch, 0)});
  REQUIRE(bench.replica().is_installing());
  split(kSecond);
  bench.room_left = uint64_t{1} << 30;
  bench.pass(100);
  split(kSecond);
  CHECK(bench.store.db(DbIndex{kOfX}).size() == kKeys);
  CHECK(bench.replica(kOfX).state() == state_at(where.epoch, 0));
}

TEST_CASE_METHOD(Growable, "fork: a lagging replica gets no change from before the split",
                 "[data]") {
  fails_with("fork: the backlog is kept");
  lead(bench);
  bench.ask(kSecond, 1, "SET x new");
  bench.ask(kSecond, 2, "SET b new");
  split(kSelf);
  report_same_position();
  bench.report_position(kThird, state_at(Epoch{1}, 0));
  bench.pass(50);
  CHECK(bench.heard<TailChange>(kThird).empty());
  CHECK_FALSE(bench.heard<LeafHashes>(kThird).empty());
}

TEST_CASE_METHOD(Growable, "fork: the same primary waits for no lease", "[data]") {
  fails_with("fork: new partitions have no earlier epoch");
  lead(bench);
  split(kSelf);
  for (const NodeNumber node : {kSecond, kThird}) report_same_position(kOfX, node);
  CHECK(bench.replicator->is_led_here(PartitionIndex{kOfX}));
}

// --- hints and requests -------------------------------------------------------------------------

TEST_CASE_METHOD(Growable, "fork: an older hint does not revive a deleted key", "[data]") {
  fails_with("fork: new partitions get no tombstone");
  const auto hint = [this](uint16_t partition, store::MutationKind kind, uint64_t time) {
    const store::Mutation write{.kind = kind,
                                .db = DbIndex{partition},
                                .version = store::Version{HintDelivery::kStampsFrom + time},
                                .key = "x",
                                .value = kind == store::MutationKind::remove ? "" : "hinted"};
    bench.say(kSecond, Hint{.where = bench.where(partition),
                            .stamp = raw(write.version),
                            .attempt = 1,
                            .batch = bench.batch_of(write)});
  };
  lead(bench);
  hint(0, store::MutationKind::remove, 40);
  split(kSelf);
  for (const NodeNumber node : {kSecond, kThird}) report_same_position(kOfX, node);
  hint(kOfX, store::MutationKind::put_string, 20);
  CHECK(bench.value_of("x", kOfX) == "-");
  hint(kOfX, store::MutationKind::put_string, 60);
  CHECK(bench.value_of("x", kOfX) == "hinted");
}

TEST_CASE_METHOD(Growable, "fork: a stored hint goes to its key's new partition", "[data]") {
  fails_with("fork: hints keep their partition");
  fails_with("split: a hold ignores hints");
  follow(bench);
  CHECK(bench.replicator->is_drained());
  bench.outbox.begin();
  bench.replicator->hint_delivery().remove("x", {});
  bench.outbox.end();
  bench.turn();
  CHECK_FALSE(bench.replicator->is_drained());
  split(kSecond);
  const std::vector<Hint> hints = bench.heard<Hint>(kSecond);
  REQUIRE(hints.size() == 1);
  CHECK(hints[0].where.partition == PartitionIndex{kOfX});
}

TEST_CASE_METHOD(Growable, "fork: open requests end, and only a sent write is uncertain",
                 "[data]") {
  fails_with("fork: open requests are sent again");
  fails_with("fork: open writes count as refused");
  follow(bench);
  submit({.connection = 1, .content = "SET x sent"});
  submit({.connection = 2, .is_read = true, .content = "GET x"});
  bench.link(kSecond, false);
  submit({.connection = 3, .content = "SET x unsent"});
  split(kSecond);
  bench.link(kSecond, true);
  bench.pass(100);
  CHECK(outcomes == std::vector{Outcome::uncertain, Outcome::refused, Outcome::refused});
  CHECK(bench.heard<RetryableRequest>(kSecond).empty());
  CHECK(bench.heard<IndependentRead>(kSecond).empty());
}

}  // namespace
}  // namespace quoris::data::testing::fork_test
