#include "sim/upgrade/rolling_upgrade.h"

#include <algorithm>

#include "base/fault_point.h"
#include "base/units.h"
#include "server/settings/versions.h"
#include "sim/cluster_looks.h"

namespace quoris::sim {

namespace {

bool sees_only_this_build(const control::Control& control) {
  const auto is_current = [](const topology::Member& member) {
    return member.program == server::kQuorisVersion;
  };
  return control.is_member() && std::ranges::all_of(control.map().members, is_current) &&
         !control.peers().has_seen_member_before(bus::kProtocolVersions.max);
}

}  // namespace

void RollingUpgrade::start(uint64_t quiet_at_us) {
  constexpr uint64_t kOlderPermille = 500;
  // A process that a fault keeps from stopping is killed after this time.
  constexpr uint64_t kStopTimeoutUs = 3 * kUsPerSecond;
  if (from_ == nullptr) return;
  world_.add_observer(*this);
  for (size_t node = 0; node < world_.options().nodes; ++node) {
    if (node > 0 && !rng_.chance(kOlderPermille)) continue;
    Machine& machine = world_.machine(node);
    machine.install(from_);
    const uint64_t at_us = rng_.between(quiet_at_us / 4, quiet_at_us * 3 / 4);
    world_.queue().schedule_at(at_us, [this, &machine] {
      upgrade_non_members();
      upgrade(machine);
    });
    world_.queue().schedule_at(std::min(at_us + kStopTimeoutUs, quiet_at_us - 1),
                               [this, &machine] { restart_if_older(machine, FaultKind::kill); });
  }
}

void RollingUpgrade::upgrade(Machine& machine) {
  constexpr uint64_t kCleanStopPermille = 700;
  machine.install(nullptr);
  restart_if_older(machine, rng_.chance(kCleanStopPermille) ? FaultKind::restart : FaultKind::kill);
}

// A cluster that has begun to use new features would refuse these nodes.
void RollingUpgrade::upgrade_non_members() {
  const topology::ClusterMap* const map = newest_map(world_);
  for (size_t node = 0; node < world_.nodes(); ++node) {
    Machine& machine = world_.machine(node);
    if (map != nullptr && map->find_name(machine.node_name()) != nullptr) continue;
    machine.install(nullptr);
    restart_if_older(machine, FaultKind::kill);
  }
}

void RollingUpgrade::restart_if_older(Machine& machine, FaultKind kind) {
  if (machine.older_release() == nullptr) return;
  faults_.begin({.kind = kind, .node = machine.index(), .lasts_us = rng_.below(kUsPerSecond)});
}

void RollingUpgrade::on_turn(Machine& machine) {
  if (is_complete() || machine.control() == nullptr) return;
  if (machine.older_release() != nullptr || !sees_only_this_build(*machine.control())) {
    informed_.erase(machine.index());
    return;
  }
  informed_.insert(machine.index());
  for (size_t node = 0; node < world_.nodes(); ++node) {
    if (world_.machine(node).is_deployed() && !informed_.contains(node)) return;
  }
  QUORIS_REACHED("upgrade: all nodes know that it is complete");
  is_complete_ = true;
}

}  // namespace quoris::sim
