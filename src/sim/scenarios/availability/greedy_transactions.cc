// Scenarios in which one transaction needs much, while a light client must neither starve nor fail.
//
// `key-chain` runs a script that finds one more key in each run. `pin-expiry` pins partitions, and
// lets the pins expire while no node has room for rebalancing.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/units.h"
#include "cluster/member/replication.h"
#include "cluster/topology/pins.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/fault_free_scenario.h"

namespace quoris::sim {

namespace {

// ServiceChecker judges the light client's waits.
class GreedyScenario : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

 protected:
  void start_light_client() {
    ScriptedClient& client = add_client();
    repeat(client, 300'000, [this, &client] {
      if (!client.is_idle()) return;
      client.send({{"LCS", "light:a", "light:b"}},
                  [this](const Replies& replies) { expect_ok(replies[0]); });
    });
  }

  [[nodiscard]] ScriptedClient& add_greedy_client() {
    ScriptedClient& client = add_client();
    client.allow_long_waits(true);
    return client;
  }
};

class KeyChainScenario final : public GreedyScenario {
 public:
  using GreedyScenario::GreedyScenario;

  [[nodiscard]] std::string_view name() const override { return "key-chain"; }

 private:
  static constexpr size_t kChainKeys = 1'200;
  static constexpr const char* kFollow =
      "local key = 'chain:0' while key do key = redis.call('GET', key) end return 0";

  void begin() override {
    Words chain = {"MSET"};
    for (size_t i = 0; i < kChainKeys; ++i) {
      chain.insert(chain.end(), {fmt::format("chain:{}", i), fmt::format("chain:{}", i + 1)});
    }
    start_light_client();
    add_greedy_client().send({chain, {"EVAL", kFollow, "0"}}, [this](const Replies& replies) {
      if (replies[1].is_ok() || replies[1].code() == "ERR") return;
      fail("a script that keeps finding keys does not end: " + describe(replies[1]));
    });
  }
};

class PinExpiryScenario final : public GreedyScenario {
 public:
  using GreedyScenario::GreedyScenario;

  // Long enough for gossip to spread a new `maxmemory`.
  static constexpr uint64_t kPinTtlUs = 5 * kUsPerSecond;

  [[nodiscard]] std::string_view name() const override { return "pin-expiry"; }

  [[nodiscard]] bool is_idle() const override { return !is_running_ && GreedyScenario::is_idle(); }

 private:
  static constexpr size_t kLimitBytes = 32'000;
  static constexpr size_t kQueues = 6;

  void begin() override {
    is_running_ = true;
    start_light_client();
    std::vector<Words> commands;
    Words pop = {"LMPOP", std::to_string(kQueues)};
    for (size_t i = 0; i < kQueues; ++i) {
      pop.push_back(fmt::format("pinned:{}", i));
      commands.push_back({"RPUSH", pop.back(), std::string(kLimitBytes, 'j'), "job"});
    }
    pop.emplace_back("RIGHT");
    commands.push_back(pop);
    add_greedy_client().send(commands, [this](const Replies& replies) {
      expect_ok(replies.back());
      // A node of the simulator takes 1,000,000 bytes when it is empty.
      set_maxmemory("1250000");
      after(kPinTtlUs / 2, [this] { watch_full_cluster(newest_map(world())->partitions); });
    });
  }

  void set_maxmemory(const std::string& bytes) {
    for (size_t node = 0; node < context().options.nodes; ++node) {
      ScriptedClient& admin = add_client();
      admin.pin(node);
      admin.send({{"CLUSTER", "CONFIG", "LOCAL", "maxmemory", bytes}},
                 [](const Replies& /*replies*/) {});
    }
  }

  void watch_full_cluster(const std::vector<topology::Partition>& before) {
    after(kPinTtlUs, [this, before] {
      const auto settled = [](const topology::Partition& one) { return one.settled(); };
      if (!std::ranges::equal(before, newest_map(world())->partitions, {}, settled, settled)) {
        fail("an expired pin has moved a replica to a node without room");
      }
      set_maxmemory("0");
      await_expiry(world().now_us() + 3 * kPinTtlUs);
    });
  }

  void await_expiry(uint64_t due_us) {
    is_running_ = !topology::valid_pins(*newest_map(world())).empty();
    if (!is_running_) return;
    if (world().now_us() < due_us) return after(100'000, [this, due_us] { await_expiry(due_us); });
    fail("a pin does not expire although the nodes have room");
    is_running_ = false;
  }

  void on_turn(Machine& machine) override {
    if (replicator_of(machine) == nullptr) return;
    machine.node()->runtime().replication()->set_transaction_limit(kLimitBytes);
  }

  bool is_running_ = false;
};

}  // namespace

extern constexpr ScenarioRow kKeyChainScenario = {
    .name = "key-chain",
    .help = "a script that finds one more key in each run ends, and starves no other transaction",
    .permille = 5,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options, 5, 10);
          // With the default, others would wait for about as long as counts as starvation.
          options.settings.emplace_back("request-timeout", "1500");
          options.durations.clear();
          options.link = {.latency_us = 3'000, .jitter_us = 500};
        },
    .make = &make_scenario<KeyChainScenario>,
    .needs_larger_cluster = true};

extern constexpr ScenarioRow kPinExpiryScenario = {
    .name = "pin-expiry",
    .help = "an expired pin moves no replica to a node without room",
    .permille = 10,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options, rng.between(5, 6), 20);
          options.durations = {{"pin_ttl_us", PinExpiryScenario::kPinTtlUs}};
        },
    .make = &make_scenario<PinExpiryScenario>,
    .allows_split = false,
    .needs_larger_cluster = true};

}  // namespace quoris::sim
