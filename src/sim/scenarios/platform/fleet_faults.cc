#include "sim/scenarios/platform/fleet_faults.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/fault_point.h"
#include "base/units.h"
#include "sim/search/seeded_fault_points.h"

namespace quoris::sim {

namespace {

// Long enough to reach the refill that follows a replacement, or `heal-after`.
constexpr uint64_t kBurstMaxUs = 25 * kUsPerSecond;
// A fault that waits for a critical moment strikes within this time.
constexpr uint64_t kStrikeMaxUs = 5 * kUsPerSecond;

bool leaves_log_intact(FaultKind kind) {
  using enum FaultKind;
  constexpr std::array kOthers = {slow_disk,      pause,     kill,       split,
                                  cut_pair,       channel,   restart,    pause_past_lease,
                                  cut_new_leader, hand_over, lead_alone, long_cut};
  const FaultTarget target = row_of(kind).target;
  return target == FaultTarget::network || target == FaultTarget::clock ||
         std::ranges::count(kOthers, kind) > 0;
}

bool leaves_member_up(FaultKind kind) {
  using enum FaultKind;
  return kind == slow_link || kind == hand_over || kind == reset;
}

}  // namespace

bool changes_machines(FaultKind kind) {
  return row_of(kind).target == FaultTarget::members || kind == FaultKind::leave_and_fail;
}

FleetFaults::FleetFaults(const Scenario::Context& context, World& site, Fleet& fleet)
    : site_(site),
      fleet_(fleet),
      fault_points_(context.fault_points),
      rng_(site.rng_for("bursts of faults")) {
  constexpr uint64_t kOvertimeUs = 600 * kUsPerSecond;
  fault_points_.set_paused(true);
  const SimOptions& options = context.options;
  if (options.fault_kinds.empty()) return;
  driver_.emplace(site, FaultDriver::Options{.kinds = options.fault_kinds,
                                             .until_us = options.time_us + kOvertimeUs,
                                             .gap_us = options.fault_gap_us,
                                             .nodes_at_start = options.nodes});
}

uint64_t FleetFaults::begin_burst() {
  if (!driver_) return 0;
  spares_logs_ = false;
  spares_members_ = false;
  fault_points_.set_paused(false);
  const uint64_t duration_us = rng_.between(kStrikeMaxUs, kBurstMaxUs);
  stay_active_for(duration_us);
  EventQueue& queue = site_.queue();
  for (const FaultDriver::Planned& fault : driver_->plan()) {
    if (fault.at_us <= queue.now_us() || fault.at_us >= queue.now_us() + duration_us) continue;
    pending_.push_back(queue.schedule_at(fault.at_us, [this, fault] { play(fault); }));
  }
  pending_.push_back(queue.schedule(duration_us, [this] { end_burst(); }));
  return queue.now_us() + duration_us;
}

void FleetFaults::spare_members() {
  spares_members_ = true;
  fault_points_.set_paused(true);
}

void FleetFaults::end_burst() {
  fault_points_.set_paused(true);
  for (const EventId event : std::exchange(pending_, {})) site_.queue().cancel(event);
}

void FleetFaults::play(FaultDriver::Planned fault) {
  if (spares_members_ && !leaves_member_up(fault.kind)) fault.kind = FaultKind::slow_link;
  if (is_operator_command(fault.kind)) return operate(fault);
  if (spares_logs_ && !leaves_log_intact(fault.kind)) fault.kind = FaultKind::kill;
  if (!leaves_log_intact(fault.kind)) fleet_.note_risked_log();
  const std::vector<Machine*>& members = fleet_.members();
  if (fault.node != FaultDriver::kLeader)
    fault.node = members[fault.node % members.size()]->index();
  QUORIS_REACHED("platform: a random fault meets an action");
  stay_active_for(kStrikeMaxUs + fault.lasts_us);
  if (fault.kind != FaultKind::blackout) return driver_->begin(fault);
  // The driver would wait for a proposal, which nobody makes here.
  fault.kind = FaultKind::power_cut;
  for (const Machine* member : members) {
    fault.node = member->index();
    driver_->begin(fault);
  }
}

void FleetFaults::operate(const FaultDriver::Planned& fault) {
  QUORIS_REACHED("platform: an operator's command meets an action");
  const Machine& member = *fleet_.members()[rng_.below(fleet_.members().size())];
  stay_active_for(kStrikeMaxUs + fault.lasts_us);
  if (fault.kind == FaultKind::remove_down) return operator_.remove_deleted(member);
  operator_.interfere(member);
  operator_.resume_at(site_.now_us() + fault.lasts_us);
}

void FleetFaults::stay_active_for(uint64_t duration_us) {
  active_until_us_ = std::max(active_until_us_, site_.now_us() + duration_us);
  fleet_.note_faults_until(active_until_us_);
}

}  // namespace quoris::sim
