// Scenario: min-replicas-to-write, with nodes that stay down for longer than min-replicas-max-lag.
//
// A primary makes no change while too many of its replicas have been down and owing for longer than
// that lag. A refused write takes no effect, and at the end writes succeed again. No key expires
// here, so every change is a client's write, unless it only maintains the journal.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/text.h"
#include "cluster/topology/operator_settings.h"
#include "sim/clients/scripted_client.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/scenario.h"
#include "sim/search/swarm.h"

namespace quoris::sim {

namespace {

class MinReplicas final : public Scenario {
 public:
  explicit MinReplicas(const Context& context) : Scenario(context), client_(context.world) {}

  [[nodiscard]] std::string_view name() const override { return "min-replicas"; }

  void start() override { write(); }

  void audit() override {
    const topology::ClusterMap* const map = newest_map(world());
    if (map == nullptr) return;
    std::vector<Words> commands;
    commands.reserve(refused_.size() + 1);
    for (const std::string& key : refused_) commands.push_back({"EXISTS", key});
    if (required(*map) < map->replication_in_force) commands.push_back({"DEL", "min-replicas"});
    client_.send_until_ok(commands, [this, commands](const Replies& replies) {
      for (size_t i = 0; i < replies.size(); ++i) {
        if (!replies[i].is_ok()) {
          complain(fmt::format("{} fails at the end: {}", commands[i][0], replies[i].value.text));
        } else if (replies[i].value.integer != 0) {
          complain(fmt::format("{} exists, but its SET got NOREPLICAS", commands[i][1]));
        }
      }
    });
  }

  [[nodiscard]] bool is_idle() const override { return client_.is_idle(); }

 private:
  static constexpr uint64_t kLagAndSlackUs = 1'300'000;
  static constexpr uint64_t kKeptDownUs = 2'500'000;
  static constexpr uint64_t kPauseMaxUs = 30'000;

  // What one process has done as the primary of a partition in one epoch.
  struct Term {
    uint64_t life = 0;
    Epoch epoch{0};
    uint64_t count = 0;
    std::vector<uint64_t> changed_us = {};
    bool has_written_keys = false;  // since the last turn
  };

  struct Outage {
    size_t machine = 0;
    uint64_t since_us = 0;
  };

  [[nodiscard]] static size_t required(const topology::ClusterMap& map) {
    const std::string* const value = map.find_setting(topology::kMinReplicasSetting);
    return value == nullptr ? 0 : static_cast<size_t>(parse_int64(*value).value_or(0));
  }

  void write() {
    if (is_finished()) return;
    const std::string key = fmt::format("min-replicas:{}", ++writes_);
    const char* const level = std::array{"ANY", "ONE", "QUORUM"}.at(client_.rng().below(3));
    client_.send({{"CONSISTENCY", level, "SET", key, "1"}}, [this, key](const Replies& replies) {
      if (replies[0].code() == "NOREPLICAS") refused_.push_back(key);
      if (!replies[0].is_ok()) client_.reconnect();
      client_.after(client_.rng().below(kPauseMaxUs), [this] { write(); });
    });
  }

  void on_process(Machine& machine, ProcessEvent event) override {
    if (event == ProcessEvent::started || event == ProcessEvent::resumed) {
      std::erase_if(outages_,
                    [&](const auto& one) { return one.second.machine == machine.index(); });
      return;
    }
    const bool is_crash = event == ProcessEvent::killed || event == ProcessEvent::power_cut;
    if ((!is_crash && event != ProcessEvent::paused) || machine.control() == nullptr) return;
    outages_.try_emplace(machine.control()->number(),
                         Outage{.machine = machine.index(), .since_us = world().now_us()});
    if (!is_crash || world().now_us() + kKeptDownUs > context().options.quiet_at_us()) return;
    // With several nodes down there is often no primary that could take a write.
    if (world().now_us() < kept_down_until_us_) return;
    kept_down_until_us_ = world().now_us() + kKeptDownUs;
    machine.keep_down();
    world().queue().schedule(kKeptDownUs, [&machine] { machine.let_start(); });
  }

  void on_batch(Machine& machine, std::span<const store::Mutation> batch) override {
    const store::PartitionLayout layout(PartitionCapacity{world().options().partitions});
    for (const store::Mutation& mutation : batch) {
      if (!layout.holds_keys(mutation.db)) continue;
      terms_[{machine.index(), raw(layout.partition_of(mutation.db))}].has_written_keys = true;
    }
  }

  void on_turn(Machine& machine) override {
    const data::Replicator* const replicator = replicator_of(machine);
    if (replicator == nullptr) return;
    const topology::ClusterMap& map = machine.control()->map();
    for (size_t i = 0; i < std::min<size_t>(map.partitions.size(), replicator->count()); ++i) {
      const data::Partition& partition = replicator->partition(static_cast<PartitionIndex>(i));
      if (!partition.is_led_here()) continue;
      Term& term = terms_[{machine.index(), i}];
      const uint64_t count = partition.replica().state().position.count;
      if (term.life != machine.lives() || term.epoch != partition.entry().epoch) {
        term = {.life = machine.lives(), .epoch = partition.entry().epoch, .count = count};
      }
      if (std::exchange(term.count, count) == count) continue;
      term.changed_us.push_back(world().now_us());
      if (!std::exchange(term.has_written_keys, false) && context().options.has_follower) continue;
      const auto may_count = [&](NodeNumber node) {
        return node != machine.control()->number() && !is_surely_late(machine, term, node);
      };
      const auto good = std::ranges::count_if(partition.entry().replicas, may_count);
      if (static_cast<size_t>(good) >= required(map)) continue;
      complain(fmt::format("{} us: {} takes a write to partition {} with {} good replicas of {}",
                           world().now_us(), machine.name(), i, good, required(map)));
    }
  }

  // A slow network or a frozen primary may deliver an old acknowledgement late, which counts.
  [[nodiscard]] bool is_surely_late(const Machine& primary, const Term& term, NodeNumber replica) {
    const auto outage = outages_.find(replica);
    if (outage == outages_.end()) return false;
    const uint64_t since_us = outage->second.since_us;
    const uint64_t now_us = world().now_us();
    const auto missed = std::ranges::upper_bound(term.changed_us, since_us);
    return missed != term.changed_us.end() && *missed + kLagAndSlackUs < now_us &&
           !excuse_if(context().disturbances.of_network(since_us, now_us) ||
                          context().disturbances.of_node(primary.index(), since_us, now_us),
                      Excuse::min_replicas_late_ack);
  }

  ScriptedClient client_;
  uint64_t writes_ = 0;
  uint64_t kept_down_until_us_ = 0;
  std::vector<std::string> refused_;
  std::map<NodeNumber, Outage> outages_;
  std::map<std::pair<size_t, size_t>, Term> terms_;  // by machine and partition
};

void configure_min_replicas(SimRng& rng, SimOptions& options) {
  const size_t others = std::min<size_t>(options.nodes, options.replication_factor) - 1;
  const size_t required = others == 0 || rng.chance(700) ? others : 1 + rng.below(others);
  options.settings.emplace_back(topology::kMinReplicasSetting, std::to_string(required));
  options.settings.emplace_back("min-replicas-max-lag", "1");
  found_as_shipped(options);
  add_fault(options, FaultKind::kill);
  // The lag is checked only at a primary that no fault has disturbed for some seconds.
  if (rng.chance(700)) options.fault_gap_us = std::max<uint64_t>(options.fault_gap_us, 2'500'000);
}

}  // namespace

extern constexpr ScenarioRow kMinReplicasScenario = {
    .name = "min-replicas",
    .help = "min-replicas-to-write: no write is taken while too few replicas follow",
    .permille = 80,
    .is_exclusive = true,
    .configure = &configure_min_replicas,
    .make = &make_scenario<MinReplicas>};

}  // namespace quoris::sim
