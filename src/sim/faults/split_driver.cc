#include "sim/faults/split_driver.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/units.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

SplitDriver::SplitDriver(World& world, FaultDriver& faults, const SimOptions& options)
    : world_(world),
      faults_(faults),
      options_(options),
      rng_(world.rng_for("split")),
      operator_(world, "10.8.0.9"),
      faults_left_(rng_.below(6)) {
  world.add_observer(*this);
  if (options.split == SplitMode::never) return;
  // Faults often delay the split, so it is asked for in the first part of their time.
  const uint64_t at_us = rng_.between(kUsPerSecond, options.quiet_at_us() * 2 / 3);
  world.queue().schedule_at(at_us, [this] { ask(); });
}

void SplitDriver::ask() {
  if (has_split_ || world_.now_us() + 3 * kUsPerSecond > options_.time_us) return;
  world_.queue().schedule(rng_.between(100, 500) * kUsPerMs, [this] { ask(); });
  const topology::ClusterMap* const map = newest_map(world_);
  const size_t node = world_.random_node(rng_);
  if (map == nullptr || world_.machine(node).is_second_founder()) return;
  // Each attempt pauses the clients, so an operator does not insist while a node is sick.
  const auto is_degraded = [map](const topology::Member& member) {
    return topology::is_degraded(*map, member.number);
  };
  if (topology::split_state(*map).timeouts > 0 && std::ranges::any_of(map->members, is_degraded))
    return;
  if (options_.split == SplitMode::command) return operator_.ask(node, "CLUSTER SPLIT");
  if (!topology::splits_automatically(*map))
    return operator_.ask(node, "CONFIG SET auto-split yes");
  const bool may_join =
      options_.machines() > options_.nodes && world_.now_us() < options_.quiet_at_us();
  if (may_join && map->members.size() <= map->replication_wanted) {
    faults_.begin(
        {.kind = FaultKind::join, .node = node, .at_us = world_.now_us(), .strength = rng_.next()});
  }
}

void SplitDriver::on_turn(Machine& machine) {
  if (has_split_ || machine.control() == nullptr || machine.is_second_founder()) return;
  const topology::ClusterMap& map = machine.control()->map();
  if (map.version <= version_ || !map.is_founded()) return;
  version_ = map.version;
  has_split_ = topology::is_split(map);
  const topology::SplitState state = topology::split_state(map);
  if (std::exchange(phase_, state.since) == state.since) return;
  const Machine* const primary = machine_of(world_, map.partitions.front().primary.node);
  // A fault in an early phase mostly ends the attempt, so the later phases get more.
  static constexpr std::array<uint64_t, 4> kPermilleByPhase = {0, 100, 200, 450};
  const uint64_t permille = has_split_ ? 700 : kPermilleByPhase.at(raw(state.phase));
  for (; faults_left_ > 0 && !options_.fault_kinds.empty() && rng_.chance(permille);
       --faults_left_) {
    aim_at(machine.index(), primary == nullptr ? machine.index() : primary->index());
  }
}

// `node` is the first that has seen the phase, usually the leader.
void SplitDriver::aim_at(size_t node, size_t primary) {
  const FaultRow& row = row_of(options_.fault_kinds[rng_.below(options_.fault_kinds.size())]);
  // A scenario that owns the machines has an operator of its own, who never makes one leave.
  if (is_operator_command(row.kind) && scenario_owns_machines(options_)) return;
  const std::array targets = {node, primary, world_.random_node(rng_), world_.random_node(rng_)};
  const uint64_t step_us =
      options_.link.latency_us + options_.link.jitter_us + options_.disk_latency_us;
  const uint64_t window_us = (8 * step_us) >> rng_.below(6);
  const FaultDriver::Planned fault{.kind = row.kind,
                                   .node = targets.at(rng_.below(targets.size())),
                                   .at_us = world_.now_us() + rng_.below(window_us + 1),
                                   .lasts_us = rng_.between(row.min_ms, row.max_ms) * kUsPerMs,
                                   .strength = rng_.next()};
  if (fault.at_us >= options_.quiet_at_us()) return;
  world_.queue().schedule_at(fault.at_us, [this, fault] { faults_.begin(fault); });
}

}  // namespace quoris::sim
