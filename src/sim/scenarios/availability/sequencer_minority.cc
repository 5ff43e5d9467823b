// Scenario: partition 0 loses its majority, but keeps its primary, which is the sequencer.
//
// No transaction across partitions can commit then. Those that clients send must not keep others
// from the keys of partitions that still have a majority.
#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "base/fault_point.h"
#include "base/units.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/fault_free_scenario.h"

namespace quoris::sim {

namespace {

class SequencerMinorityScenario final : public FaultFreeScenario {
 public:
  using FaultFreeScenario::FaultFreeScenario;

  [[nodiscard]] std::string_view name() const override { return "sequencer-minority"; }

 private:
  // A transaction that begins before the loss is noticed keeps its locks.
  static constexpr uint64_t kNoticedUs = 4 * kUsPerSecond;
  static constexpr uint64_t kOutageUs = 9 * kUsPerSecond;
  static constexpr uint64_t kReplyUsMax = kUsPerSecond;

  void begin() override {
    const topology::Partition& first = newest_map(world())->partitions.front();
    const uint64_t now_us = world().now_us();
    // Fewer voters would lose their majority too.
    if (newest_configuration(world())->voters.size() < 5 || first.replicas.size() != 3) return;
    if (now_us + kOutageUs > context().options.quiet_at_us()) return;
    for (const NodeNumber node : first.replicas) {
      if (node != first.primary.node) lost_.push_back(machine_of(world(), node)->index());
    }
    for (const size_t node : lost_) {
      constexpr std::array kKinds = {FaultKind::kill, FaultKind::pause, FaultKind::partition};
      context().faults.begin({.kind = kKinds[rng_.below(kKinds.size())],
                              .node = node,
                              .at_us = now_us,
                              .lasts_us = kOutageUs});
    }
    for (size_t node = 0; node < world().nodes(); ++node) {
      if (is_lost(node)) continue;
      after(kNoticedUs + rng_.below(kUsPerSecond),
            [this, node] { write_beside_transaction(node); });
    }
  }

  [[nodiscard]] bool is_lost(size_t node) const { return std::ranges::count(lost_, node) > 0; }

  [[nodiscard]] bool has_majority(const std::string& key) {
    const auto is_there = [this](NodeNumber node) {
      const Machine* const machine = machine_of(world(), node);
      return machine != nullptr && !is_lost(machine->index());
    };
    const topology::Partition& entry =
        entry_in(*newest_map(world()), final_partition_of(world(), key));
    return 2 * std::ranges::count_if(entry.replicas, is_there) > std::ssize(entry.replicas);
  }

  void write_beside_transaction(size_t node) {
    constexpr size_t kTriedKeys = 6;
    Words transaction = {"MSET"};
    for (size_t i = 0; i < kTriedKeys; ++i) {
      const std::string key = fmt::format("minority:{}:{}", node, i);
      if (has_majority(key)) transaction.insert(transaction.end(), {key, "1"});
    }
    if (transaction.size() == 1) return;
    ScriptedClient& sender = add_client();
    sender.pin(node);
    send(sender, {transaction}, [](const Replies& /*replies*/) {});
    after(rng_.below(kReplyUsMax), [this, node, key = transaction[1]] { write(node, key); });
  }

  void write(size_t node, const std::string& key) {
    ScriptedClient& client = add_client();
    client.pin(node);
    send(client, {{"SET", key, "2"}}, [this, key](const Replies& replies) {
      QUORIS_REACHED("sim: a key is written while partition 0 has no majority");
      if (replies[0].is_ok() && replies[0].ended_us - replies[0].sent_us <= kReplyUsMax) return;
      fail(fmt::format("{} has a majority, but is not served: {}", key, describe(replies[0])));
    });
  }

  SimRng rng_ = world().rng_for("sequencer minority");
  std::vector<size_t> lost_;  // machines
};

}  // namespace

extern constexpr ScenarioRow kSequencerMinorityScenario = {
    .name = "sequencer-minority",
    .help = "partition 0 loses its majority: new transactions lock no keys of healthy partitions",
    .permille = 10,
    .is_exclusive = true,
    .configure =
        [](SimRng& rng, SimOptions& options) {
          configure_fault_free(rng, options, rng.between(5, 7), 25);
        },
    .make = &make_scenario<SequencerMinorityScenario>,
    .allows_split = false,
    .needs_larger_cluster = true};

}  // namespace quoris::sim
