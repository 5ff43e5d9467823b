#include "sim/check/health_checker.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/units.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

void HealthChecker::on_turn(Machine& machine) {
  if (!world().shares_data()) return;
  const control::Control* const control = machine.control();
  if (control != nullptr && raw(control->map().version) > map_version_) {
    map_version_ = raw(control->map().version);
    check_marks(control->map());
  }
  if (world().now_us() < next_look_us_) return;
  next_look_us_ = world().now_us() + 100 * kUsPerMs;
  if (Machine* const leader = leader_of(world())) check_leader(*leader);
}

void HealthChecker::check_marks(const topology::ClusterMap& map) {
  std::erase_if(members_, [&map](const auto& each) { return map.find(each.first) == nullptr; });
  size_t marked = 0;
  bool has_new = false;
  for (const topology::Member& member : map.members) {
    Seen& seen = members_[member.number];
    const bool was_down = std::exchange(seen.is_down, member.state == topology::MemberState::down);
    if (was_down && !seen.is_down && had_fault(member.number))
      seen.returns_us.push_back(world().now_us());
    const topology::Degradation reason = topology::degradation_of(map, member.number);
    const bool was_marked = std::exchange(seen.is_marked, reason != topology::Degradation::none);
    if (seen.is_marked) ++marked;
    if (!seen.is_marked || was_marked) continue;
    has_new = true;
    ++seen.marks;
    check_reason(member, reason);
  }
  if (!has_new || 2 * marked < map.members.size()) return;
  complain(fmt::format("{} us: {} of {} members are degraded", world().now_us(), marked,
                       map.members.size()));
}

// A verdict may come well after its fault: TCP backs off, and the symptom has to be confirmed.
bool HealthChecker::had_fault(NodeNumber node) {
  const uint64_t now_us = world().now_us();
  const uint64_t from_us = now_us - std::min(now_us, kVerdictDelayUs);
  Machine* const machine = machine_of(world(), node);
  return machine == nullptr || disturbances_.of_node(machine->index(), from_us, now_us) ||
         disturbances_.of_network(from_us, now_us);
}

void HealthChecker::check_reason(const topology::Member& member, topology::Degradation reason) {
  if (had_fault(member.number)) return excuse(Excuse::health_fault);
  // Only a minority is marked, so a flapping member may have to wait for another one's recovery.
  const uint64_t now_us = world().now_us();
  const auto returns =
      std::ranges::count_if(members_[member.number].returns_us, [now_us](uint64_t at_us) {
        return now_us <= at_us + control::HealthOptions().flap_window_us + kVerdictDelayUs;
      });
  if (reason == topology::Degradation::flapping && returns >= 2)
    return excuse(Excuse::health_flapping);
  complain(fmt::format("{} us: {} is degraded ({}) without a fault", now_us, member.name,
                       topology::name_of(reason)));
}

// A degraded leader gives way if another voter is healthy.
void HealthChecker::check_leader(Machine& leader) {
  const uint64_t now_us = world().now_us();
  const control::Control& control = *leader.control();
  const auto can_succeed = [&](NodeNumber voter) {
    Machine* const machine = machine_of(world(), voter);
    return machine != nullptr && !machine->is_leaving() && control.health().is_well(voter) &&
           topology::can_be_primary(control.map(), voter) &&
           !topology::is_degraded(control.map(), voter) &&
           leader.control()->monitor().unlinked_us(voter) == 0 &&
           !disturbances_.of_node(machine->index(), now_us, now_us);
  };
  if (topology::is_degraded(control.map(), control.number()) &&
      std::ranges::any_of(control.raft()->configuration().voters, can_succeed)) {
    if (++degraded_leader_looks_ != kDegradedLeaderLooksMax) return;
    complain(fmt::format("{} us: {} is degraded, and remains the leader", now_us, leader.name()));
  } else {
    degraded_leader_looks_ = 0;
  }
}

bool HealthChecker::awaits_recovery() const {
  return std::ranges::any_of(
      members_, [](const auto& each) { return each.second.is_marked && each.second.marks == 1; });
}

void HealthChecker::on_rest() {
  if (!awaits_recovery()) return;
  complain(
      fmt::format("{} us: a member is still degraded long after the faults", world().now_us()));
}

}  // namespace quoris::sim
