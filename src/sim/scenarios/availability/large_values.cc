// Scenarios with values that exceed `replication-buffer-limit`.
//
// `large-values` writes and reads them beside other scenarios and faults. `large-transfers` sends
// them over links so slow that one takes longer than the request timeout. A seed draws one of four
// courses: all links are slow, one replica lags, that replica freezes, or a majority freezes.
#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "base/units.h"
#include "cluster/member/contract/timing.h"
#include "cluster/topology/degraded.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/fault_free_scenario.h"
#include "sim/search/seeded_fault_points.h"

namespace quoris::sim {

namespace {

using server::kMiB;

constexpr const char* kLargeValueKey = "{large}value";

// The content follows from the size, and differs from part to part.
std::string patterned_value(size_t size) {
  std::string value;
  while (value.size() < size) value.append(std::to_string(size + value.size())).append(5'000, 'v');
  value.resize(size);
  return value;
}

class LargeValuesScenario final : public ClientScenario {
 public:
  explicit LargeValuesScenario(const Context& context) : ClientScenario(context) {
    // These values would make 100,000 batches, whose installation takes a minute.
    context.fault_points.disable("data: resyncs go in tiny slices");
  }

  [[nodiscard]] std::string_view name() const override { return "large-values"; }

  void start() override { write_later(add_client()); }

 private:
  void write_later(ScriptedClient& client) {
    pause(client, 4 * kUsPerSecond, [this, &client] {
      const size_t size = client.rng().between(kLargeItemBytes - 100, 3 * kMiB / 2);
      send(client, {{"SET", kLargeValueKey, patterned_value(size)}, {"GET", kLargeValueKey}},
           [this, &client](const Replies& replies) {
             const std::string& read = replies[1].value.text;
             if (replies[1].is_ok() && read != patterned_value(read.size())) {
               complain("a large value is damaged: " + describe(replies[1]));
             }
             client.reconnect();
             write_later(client);
           });
    });
  }
};

class LargeTransfersScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "large-transfers"; }

 private:
  static constexpr uint64_t kLinkBytesPerSecond = 2 * kMiB;
  static constexpr uint64_t kPatienceUs = 30 * kUsPerSecond;
  static constexpr uint64_t kFreezeAfterUs = 300'000;

  void begin() override {
    const topology::ClusterMap& map = *newest_map(world());
    const topology::Partition& entry = entry_in(map, final_partition_of(world(), kLargeValueKey));
    primary_ = machine_of(world(), entry.primary.node)->index();
    for (const NodeNumber node : entry.replicas) {
      if (node != entry.primary.node) replicas_.push_back(machine_of(world(), node)->index());
    }
    if (replicas_.size() != 2) return;
    SimRng rng = world().rng_for("large transfers");
    if (rng.chance(500)) return slow_down_all(rng);
    if (rng.chance(500)) return let_replica_lag(rng);
    return rng.chance(500) ? freeze_replica() : freeze_majority();
  }

  void slow_down(size_t node, uint64_t bytes_per_second = kLinkBytesPerSecond) {
    LinkQuality quality = world().options().link;
    quality.bytes_per_second = bytes_per_second;
    for (size_t from = 0; from < world().nodes(); ++from) {
      world().network().set_quality(world().machine(from).host(), world().machine(node).host(),
                                    quality);
    }
  }

  [[nodiscard]] ScriptedClient& add_patient_client(size_t node) {
    ScriptedClient& client = add_client();
    client.pin(node);
    client.allow_long_waits(true);
    return client;
  }

  void send_for_ok(ScriptedClient& client, const std::vector<Words>& commands) {
    client.send(
        commands,
        [this](const Replies& replies) {
          for (const Reply& reply : replies) expect_ok(reply);
        },
        kPatienceUs);
  }

  // --- healthy nodes -----------------------------------------------------------------------------

  void slow_down_all(SimRng& rng) {
    for (size_t node = 0; node < world().nodes(); ++node) slow_down(node);
    const std::string value = patterned_value(rng.between(4 * kMiB, 5 * kMiB));
    std::vector<Words> commands = {{"SET", kLargeValueKey, value}};
    if (rng.chance(250)) commands = {{"MULTI"}, commands[0], {"INCR", "{large}count"}, {"EXEC"}};
    if (rng.chance(250)) commands = {{"MSET", kLargeValueKey, value, "large:other", "1"}};
    commands.push_back({"GET", kLargeValueKey});
    run_among_bystanders(rng, commands, 2 * value.size() + kMiB);
  }

  void let_replica_lag(SimRng& rng) {
    // The journal carries the values to the replicas of partition 0, which may be any nodes.
    if (context().options.has_follower) {
      for (size_t node = 0; node < world().nodes(); ++node)
        slow_down(node, 3 * kLinkBytesPerSecond / 2);
    }
    slow_down(replicas_[0]);
    // With four nodes, two of three observers then see slow probes to the primary. Beside a much
    // faster replica, the first one would rightly be degraded. With a journal, any faster one is
    // enough: disk backlogs read the values over the same links, and their lag adds up.
    const bool are_equal = world().nodes() == 4 || context().options.has_follower;
    slow_down(replicas_[1], are_equal ? kLinkBytesPerSecond : 3 * kLinkBytesPerSecond / 2);
    const std::string value = patterned_value(2 * kMiB);
    run_among_bystanders(rng, std::vector<Words>(7, {"SET", kLargeValueKey, value}),
                         value.size() + kMiB);
  }

  void run_among_bystanders(SimRng& rng, const std::vector<Words>& commands, size_t queued_max) {
    // With a journal, a change holds its value twice. The merge of the spools waits like a write.
    queued_max_ = context().options.has_follower ? 2 * queued_max : queued_max;
    send_for_ok(add_patient_client(world().random_node(rng)), commands);
    for (size_t node = 0; node < world().nodes(); ++node) {
      ScriptedClient& client = add_patient_client(node);
      client.set_setup({linearizable_levels(rng)});
      repeat(client, 300'000, [this, &client] {
        if (!client.is_idle()) return;
        const std::string key = fmt::format("large:{}", client.rng().below(50));
        const std::vector<Words> choices = {{"INCR", key},
                                            {"GET", key},
                                            {"INCR", "{large}count"},
                                            {"MSET", key, "1", "{large}count", "1"}};
        send_for_ok(client, {choices[client.rng().below(choices.size())]});
      });
    }
  }

  void on_turn(Machine& machine) override {
    const data::Replicator* const replicator = replicator_of(machine);
    if (queued_max_ == 0 || is_finished() || replicator == nullptr) return;
    for (const auto& [node, peer] : replicator->peers().all()) {
      const data::Pipe& pipe = peer.pipe;
      if (pipe.untaken_bytes() > pipe.change_bytes()) fail("a healthy replica loses changes");
      if (pipe.change_bytes() > queued_max_) fail("large changes pile up for a replica");
      if (topology::is_degraded(machine.control()->map(), node)) fail("a node is degraded");
    }
  }

  // --- frozen nodes ------------------------------------------------------------------------------

  void freeze_in_transfer(size_t node) {
    constexpr uint64_t kThawAfterUs = 4 * kUsPerSecond;
    slow_down(node);
    const uint64_t now_us = world().now_us();
    context().faults.disturbances().add(node, now_us, now_us + kThawAfterUs);
    context().faults.disturbances().add_network(now_us, now_us + kThawAfterUs, {});
    after(kFreezeAfterUs, [this, node] { world().machine(node).pause(); });
    after(kThawAfterUs, [this, node] { world().machine(node).resume(); });
  }

  // Expects the last reply within `wait_us` of the freeze.
  void write_at_primary(size_t count, uint64_t wait_us, bool must_succeed) {
    constexpr uint64_t kSlackUs = 400'000;
    const std::vector<Words> commands(count, {"SET", kLargeValueKey, patterned_value(3 * kMiB)});
    add_patient_client(primary_).send(commands, [=, this](const Replies& replies) {
      const Reply& last = replies.back();
      if (last.is_ok() == must_succeed &&
          last.ended_us < last.sent_us + kFreezeAfterUs + wait_us + kSlackUs)
        return;
      fail("a write waits for a frozen node: " + describe(last));
    });
  }

  void freeze_replica() {
    const bool is_leader = leader_of(world())->index() == replicas_[0];
    freeze_in_transfer(replicas_[is_leader ? 1 : 0]);
    write_at_primary(2, member::timing().ack_timeout_us, true);
  }

  void freeze_majority() {
    for (const size_t node : replicas_) freeze_in_transfer(node);
    write_at_primary(1, member::Timeouts::kMinUs + member::timing().busy_notice_ttl_us, false);
  }

  size_t primary_ = 0;
  std::vector<size_t> replicas_;
  size_t queued_max_ = 0;  // 0: the course has frozen nodes
};

}  // namespace

extern constexpr ScenarioRow kLargeValuesScenario = {
    .name = "large-values",
    .help = "values that exceed the replication buffers arrive undamaged",
    .permille = 20,
    .configure =
        [](SimRng& /*rng*/, SimOptions& options) {
          options.settings.emplace_back("replication-buffer-limit", "1mb");
        },
    .make = &make_scenario<LargeValuesScenario>};

extern constexpr ScenarioRow kLargeTransfersScenario = {
    .name = "large-transfers",
    .help = "a slow transfer causes no error, resync or degraded node, and hides no frozen node",
    .permille = 15,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options, rng.between(3, 5), 20);
          if (!options.is_given("partitions") && rng.chance(300)) options.partitions = 1;
          options.settings.emplace_back("replication-buffer-limit", "1mb");
          options.settings.emplace_back("request-timeout", "1500");
          options.settings.emplace_back("auto-aof-rewrite-min-size", "64mb");
          options.durations.clear();
        },
    .make = &make_scenario<LargeTransfersScenario>,
    .allows_split = false};

}  // namespace quoris::sim
