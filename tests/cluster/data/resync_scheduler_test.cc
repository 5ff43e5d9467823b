// How a resync shares the sender's CPU time with clients.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "tests/cluster/data/bench.h"
#include "tests/fails_with.h"

namespace quoris::data::testing::resync_scheduler_test {

constexpr uint64_t kKeys = 1'000;
constexpr uint64_t kKeyNs = 10'000;

// A primary with a quorum in sync, and with an empty third replica.
struct Sender : store::BatchListener {
  Sender() {
    lead(bench);
    for (uint64_t id = 1; id <= kKeys; ++id) {
      bench.ask(kSecond, id, fmt::format("SET key:{} x", id));
      bench.acknowledge(kSecond, bench.replica().state().position.count);
    }
    bench.report_position(kThird, {}, 2);
    bench.cpu_ns = [this] { return clients_ns + sent() * kKeyNs; };
    bench.outbox.add_listener(*this);
  }

  [[nodiscard]] uint64_t sent() const { return bench.replicator->total().resync_keys_sent; }

  // Asks for all values, and runs turns until the node would sleep. The clock stands still.
  void refill() {
    const auto leaves = static_cast<uint32_t>(bench.heard<LeafHashes>(kThird).at(0).hashes.size());
    DifferingLeaves all{.where = bench.where(), .request = 2, .until = leaves, .leaves = {}};
    for (uint32_t i = 0; i < leaves; ++i) all.leaves.push_back({.leaf = i, .keys = {}});
    on_turn_end();
    bench.say(kThird, all);
  }

  void on_batch(std::span<const store::Mutation> /*batch*/) override {}

  void on_turn_end() override {
    if (commands_left == 0 || sent() == kKeys) return;
    --commands_left;
    clients_ns += command_ns;
    static_cast<void>(bench.replicator->local_runs().continue_run(PartitionIndex{0}, Level::one,
                                                                  Level::one, true));
  }

  Bench bench{1, 1, Pipe::kWaitingMax, {.bytes_at_once = 1'024, .lookups_per_turn = 100}};
  uint64_t commands_left = 1;  // one arrives in each turn
  uint64_t command_ns = 0;
  uint64_t clients_ns = 0;
};

TEST_CASE("resync scheduler: a resync uses the idle time after a command", "[data]") {
  fails_with("data: a resync leaves idle time unused");
  Sender sender;
  sender.refill();
  CHECK(sender.sent() == kKeys);
}

TEST_CASE("resync scheduler: a resync gets a quarter of a saturated node", "[data]") {
  fails_with("data: a resync never yields to clients");
  for (const uint64_t turn_ns : {50'000U, 1'500'000U}) {
    Sender sender;
    sender.commands_left = 10'000;
    sender.command_ns = turn_ns;
    sender.refill();
    const uint64_t percent = 100 * sender.sent() * kKeyNs / sender.bench.cpu_ns();
    // A real node spends almost as much again on writing the messages to the socket.
    CHECK(percent >= 11);
    CHECK(percent <= 16);
  }
}

TEST_CASE("resync scheduler: a resync that the quorum needs is not throttled", "[data]") {
  const bool is_needed = GENERATE(false, true);
  Sender sender;
  sender.bench.link(kSecond, !is_needed);
  sender.commands_left = 1'000;
  sender.refill();
  CHECK((sender.commands_left > 0) == is_needed);
}

}  // namespace quoris::data::testing::resync_scheduler_test
