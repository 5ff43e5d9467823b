// Scenarios without faults, in which no request may starve others or make them fail.
//
// `overload` sends bursts beyond the limits of the queues, which the seed shrinks. `full-node` has
// one node without free memory. `large-renames` renames a value that fits into memory only once.
#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/fault_point.h"
#include "base/units.h"
#include "routing/shared_data.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/fault_free_scenario.h"

namespace quoris::sim {

namespace {

// All requests increment one counter, so commands wait for the locks of transactions.
class OverloadScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "overload"; }

  void audit() override {
    read_at_end({{"GET", kCounter}}, [this](const Replies& replies) {
      if (increments_ == 0 || replies[0].value.text == std::to_string(increments_)) return;
      fail(fmt::format("the counter is {} after {} INCRs", replies[0].value.text, increments_));
    });
  }

 private:
  enum class Kind : uint8_t { command, script, transaction, multi, timed_key };

  static constexpr const char* kCounter = "overload:counter";
  static constexpr const char* kIncrement = "return redis.call('INCR', KEYS[1])";
  static constexpr const char* kTimedKey =
      "redis.call('GET', table.concat(redis.call('TIME'))) return redis.call('INCR', KEYS[1])";
  static constexpr uint64_t kLightLatencyMaxUs = kUsPerSecond;
  static constexpr uint64_t kLightBatchesMax = 16;
  // With a tiny window a client may have 16 commands open.
  static constexpr size_t kTinyShare = 16;
  static constexpr size_t kInputBytesMax = 6 * server::Session::kReadPerTurnMax;
  static constexpr size_t kPaddingBytes = 8'000;

  void begin() override {
    // Tiny queues are contended by many short bursts, and others are filled by a few long ones.
    heavy_clients_ = QUORIS_LIMIT("overload: tiny queues", 5U, 30U);
    for (size_t i = 0; i < heavy_clients_; ++i) {
      ScriptedClient& client = add_client();
      pause(client, 50'000, [this, &client] { send_burst(client); });
    }
    send_light(add_client());
  }

  void add(std::vector<Words>& commands, Kind kind, size_t padding = 0) {
    const std::string other = fmt::format("overload:{}", ++increments_ % 4);
    const std::string pad(padding, 'x');
    switch (kind) {
      case Kind::command:
        return commands.push_back({"INCR", kCounter});
      case Kind::script:
        return commands.push_back({"EVAL", kIncrement, "1", kCounter, pad});
      case Kind::transaction:
        return commands.push_back({"EVAL", kIncrement, "2", kCounter, other, pad});
      case Kind::timed_key:
        return commands.push_back({"EVAL", kTimedKey, "2", kCounter, other});
      case Kind::multi:
        commands.push_back({"MULTI"});
        commands.push_back({"INCR", kCounter});
        commands.push_back({"INCR", other});
        commands.push_back({"EXEC"});
    }
  }

  [[nodiscard]] static Kind draw_up_to(SimRng& rng, Kind last) {
    return static_cast<Kind>(rng.between(0, static_cast<uint64_t>(last)));
  }

  void send_burst(ScriptedClient& client) {
    SimRng& rng = client.rng();
    // A mixed burst is short, because each change of the kind waits for earlier replies.
    const bool is_mixed = rng.chance(150);
    const Kind kind = rng.chance(600) ? Kind::transaction : draw_up_to(rng, Kind::script);
    const size_t padding = rng.chance(150) ? kPaddingBytes : 0;
    std::vector<Words> commands;
    const uint64_t depth = QUORIS_LIMIT("overload: tiny queues", 400U, 40U);
    for (uint64_t left = is_mixed ? 40 : rng.between(depth / 2, depth); left > 0; --left) {
      add(commands, is_mixed ? draw_up_to(rng, Kind::multi) : kind, padding);
    }
    const auto done = [this](const Replies& replies) {
      int64_t last = 0;
      for (const Reply& reply : replies) {
        expect_ok(reply);
        if (reply.value.kind != resp::Value::Kind::integer) continue;
        if (reply.value.integer <= last) fail("a pipeline ran out of order: " + describe(reply));
        last = reply.value.integer;
      }
      ++ended_bursts_;
    };
    client.send(commands, done, context().options.time_us);
  }

  [[nodiscard]] uint64_t count_batches() {
    uint64_t batches = 0;
    for (size_t i = 0; i < world().nodes(); ++i) {
      const data::Replicator* const replicator = replicator_of(world().machine(i));
      if (replicator != nullptr) batches += replicator->transaction_stats().batches;
    }
    return batches;
  }

  void send_light(ScriptedClient& client) {
    std::vector<Words> commands;
    const Kind kind = draw_up_to(client.rng(), Kind::timed_key);
    add(commands, kind);
    client.send(commands, [this, &client, kind, before = count_batches()](const Replies& replies) {
      // The limit in time is too generous to show that the sequencer serves connections in turn.
      if (kind >= Kind::transaction && count_batches() > before + kLightBatchesMax) {
        fail(fmt::format("a light client waits for {} batches", count_batches() - before));
      }
      for (const Reply& reply : replies) expect_ok(reply);
      if (replies.back().ended_us > replies.back().sent_us + kLightLatencyMaxUs) {
        fail("a light client starves: " + describe(replies.back()));
      }
      if (ended_bursts_ == heavy_clients_) return;
      if (client.rng().chance(300)) client.reconnect();
      pause(client, 50'000, [this, &client] { send_light(client); });
    });
  }

  void on_turn(Machine& machine) override {
    server::Node* const node = machine.node();
    if (node == nullptr || node->shared_data() == nullptr) return;
    const size_t open = node->shared_data()->backpressure().open_requests();
    if (open > kTinyShare * (heavy_clients_ + 1) &&
        QUORIS_LIMIT("overload: a tiny window", false, true)) {
      fail(fmt::format("{} has {} open requests, beyond its window", machine.name(), open));
    }
    for (server::Session* const session : node->connections().clients().all()) {
      const size_t bytes = session->reader().memory();
      if (bytes <= kInputBytesMax) continue;
      fail(fmt::format("{} buffers {} bytes of a client's input", machine.name(), bytes));
    }
  }

  uint64_t increments_ = 0;
  size_t heavy_clients_ = 0;
  size_t ended_bursts_ = 0;
};

// A write gets -OOM if and only if the full node has a replica of one of its keys.
class FullNodeScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "full-node"; }

 private:
  static constexpr size_t kClients = 4;

  void begin() override {
    ScriptedClient& admin = add_client();
    const size_t full = admin.rng().below(context().options.nodes);
    const topology::ClusterMap& map = *newest_map(world());
    const topology::Member* const member = member_of(world().machine(full), map);
    for (int i = 0; member != nullptr && i < 12; ++i) {
      const std::string key = fmt::format("full-node:{}", i);
      const auto& entry = map.partitions[raw(map.partition_of(final_slot_of(world(), key)))];
      (topology::contains(entry.replicas, member->number) ? full_keys_ : free_keys_).push_back(key);
    }
    if (full_keys_.empty() || free_keys_.size() < 2) return;
    admin.pin(full);
    admin.send({{"CLUSTER", "CONFIG", "LOCAL", "maxmemory", "1"}}, [this](const Replies& replies) {
      expect_ok(replies[0]);
      for (size_t i = 0; i < kClients; ++i) {
        ScriptedClient& client = add_client();
        client.after(kUsPerSecond, [this, &client] { send_next(client); });
      }
    });
  }

  void send_next(ScriptedClient& client) {
    if (is_finished() || requests_left_ == 0) return;
    --requests_left_;
    SimRng& rng = client.rng();
    const bool is_full = rng.chance(500);
    const std::vector<std::string>& keys = is_full ? full_keys_ : free_keys_;
    const std::string& key = keys[rng.below(std::min<size_t>(keys.size(), 3))];
    // The sequencer treats a write that needs no old value differently.
    const std::string write = rng.chance(500) ? "return redis.call('INCR', ARGV[1])"
                                              : "return redis.call('SET', ARGV[1], 1)";
    const std::vector<Words> choices = {{"LCS", key, free_keys_[0]},
                                        {"EVAL", write, "1", key, key},
                                        {"EVAL", write, "2", key, free_keys_[0], key},
                                        {"EVAL", write, "2", free_keys_[0], free_keys_[1], key}};
    const Words& command = choices[rng.below(choices.size())];
    client.send({command}, [this, &client, command, is_full](const Replies& replies) {
      if (!is_full || command[0] == "LCS") {
        expect_ok(replies[0]);
      } else if (replies[0].code() != "OOM") {
        fail(fmt::format("'{}' needs the full node, but gets no -OOM ({})", fmt::join(command, " "),
                         describe(replies[0])));
      }
      send_next(client);
    });
  }

  std::vector<std::string> full_keys_;
  std::vector<std::string> free_keys_;
  size_t requests_left_ = 200;
};

class LargeRenamesScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  static constexpr size_t kValueBytes = 200'000;
  // SimHost reports 1,000,000 bytes for the empty process.
  static constexpr size_t kMaxmemory = 1'000'000 + kValueBytes * 7 / 4;

  [[nodiscard]] std::string_view name() const override { return "large-renames"; }

 private:
  static constexpr int kKeys = 8;

  void begin() override {
    const auto large_key = [](int number) { return fmt::format("large:{}", number); };
    std::vector<Words> commands = {{"SET", large_key(0), std::string(kValueBytes, 'v')}};
    for (int i = 1; i < kKeys; ++i) {
      commands.push_back({"SET", fmt::format("small:{}", i), "v"});
      commands.push_back({"RENAME", large_key(i - 1), large_key(i)});
    }
    commands.push_back({"DBSIZE"});
    add_client().send(commands, [this](const Replies& replies) {
      const int64_t kept = replies.back().value.integer;
      if (kept != kKeys) fail(fmt::format("RENAME has evicted all but {} of {} keys", kept, kKeys));
      for (const Reply& reply : replies) expect_ok(reply);
    });
  }
};

}  // namespace

extern constexpr ScenarioRow kOverloadScenario = {
    .name = "overload",
    .help = "bursts beyond the limits of the queues: no error, no starvation, bounded buffers",
    .permille = 40,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options);
          options.has_tiny_limits = true;
        },
    .make = &make_scenario<OverloadScenario>};

extern constexpr ScenarioRow kFullNodeScenario = {
    .name = "full-node",
    .help = "one node is full: exactly the scripts that write its keys get -OOM",
    .permille = 20,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options);
          if (!options.is_given("nodes")) options.nodes = options.replication_factor + size_t{2};
        },
    .make = &make_scenario<FullNodeScenario>,
    .allows_split = false,
    .needs_larger_cluster = true};

extern constexpr ScenarioRow kLargeRenamesScenario = {
    .name = "large-renames",
    .help = "RENAME across partitions of a value that fits only once evicts nothing",
    .permille = 10,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options);
          options.settings.emplace_back("maxmemory",
                                        std::to_string(LargeRenamesScenario::kMaxmemory));
          options.settings.emplace_back("maxmemory-policy", "allkeys-lru");
        },
    .make = &make_scenario<LargeRenamesScenario>,
    .allows_split = false,
    .needs_larger_cluster = true};

}  // namespace quoris::sim
