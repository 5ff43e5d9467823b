#include "sim/check/time_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <vector>

#include "base/units.h"
#include "cluster/control/control.h"
#include "node/node.h"
#include "sim/world.h"

namespace quoris::sim {

namespace {

constexpr int64_t kClocksAgreeUs = control::Options().clock_limit_us;

// Drift, and the errors of measuring another node's clock.
constexpr int64_t kTimeNoiseUs = 100'000;

// Each start after a crash puts the versions ahead by some seconds (persistence::CeilingKeeper).
constexpr int64_t kVersionsAheadUs = 300'000'000;

// Clocks that are enough for a majority in the eyes of some running node.
size_t smallest_majority(World& world) {
  if (!world.shares_data()) return 1;
  size_t members = world.nodes();
  for (size_t i = 0; i < world.nodes(); ++i) {
    const control::Control* const control = world.machine(i).control();
    if (control == nullptr || control->raft() == nullptr) continue;
    // A cold start does not wait for non-voters that are down.
    const auto counts = [control](const topology::Member& member) {
      return member.state != topology::MemberState::down ||
             control->raft()->configuration().is_voter(member.number);
    };
    const auto counted = std::ranges::count_if(control->peers().known_map().members, counts);
    members = std::min(members, static_cast<size_t>(counted));
  }
  return members / 2 + 1;
}

}  // namespace

std::optional<uint64_t> TimeChecker::expiry_slack_us() const {
  // The time may have moved from one side of the true time to the other.
  const int64_t moved_us = 2 * majority_error_us_;
  if (moved_us > kClocksAgreeUs) return std::nullopt;
  return static_cast<uint64_t>(kTimeNoiseUs + moved_us);
}

void TimeChecker::on_fault(const FaultEvent& /*fault*/) { note_majorities(kClocksAgreeUs); }

void TimeChecker::on_turn(Machine& machine) {
  // A majority gets smaller when a member leaves.
  if (std::abs(machine.clock().wall_error_us()) > majority_error_us_)
    note_majorities(kClocksAgreeUs);
  // Only the clocks at the moment of a compromise excuse it.
  if (machine.control() == nullptr || !machine.control()->timekeeper().began_with_compromise()) {
    compromised_.erase(machine.index());
  } else if (compromised_.insert(machine.index()).second) {
    note_majorities(membership::ClusterTime::kCompromiseLimitUs);
  }
  if (world().shares_data() && complaints().empty()) check(machine);
}

void TimeChecker::note_majorities(int64_t limit_us) {
  std::vector<int64_t> errors_us;
  for (size_t i = 0; i < world().nodes(); ++i) {
    Machine& machine = world().machine(i);
    if (machine.is_deployed()) errors_us.push_back(machine.clock().wall_error_us());
  }
  const size_t majority = smallest_majority(world());
  for (const int64_t error_us : errors_us) {
    const auto agreeing = std::ranges::count_if(errors_us, [error_us, limit_us](int64_t other_us) {
      return std::abs(other_us - error_us) <= limit_us + kTimeNoiseUs;
    });
    if (static_cast<size_t>(agreeing) < majority) continue;
    majority_error_us_ = std::max(majority_error_us_, std::abs(error_us));
  }
}

void TimeChecker::check(Machine& machine) {
  if (machine.control() == nullptr || machine.node() == nullptr) return;
  const int64_t true_us = SimClock::kStartUs + static_cast<int64_t>(machine.clock().now_us());
  const auto is_too_far = [this](int64_t error_us) {
    const int64_t excess_us = error_us - kClocksAgreeUs - kTimeNoiseUs;
    return excess_us > 0 &&
           !excuse_if(excess_us <= majority_error_us_, Excuse::time_wrong_majority);
  };
  const std::optional<int64_t> time_us = machine.observe(
      [](control::Control& control) { return control.timekeeper().cluster_time_us(); });
  if (time_us && is_too_far(std::abs(*time_us - true_us))) {
    complain(fmt::format("{} us: the time of {} is off by {} ms, but no majority of clocks was",
                         world().now_us(), machine.name(), (*time_us - true_us) / 1'000));
  }
  const int64_t version_ms = store::version_ms(machine.node()->storage().store().versions().last());
  const int64_t ahead_us = version_ms * int64_t{kUsPerMs} - true_us;
  if (is_too_far(ahead_us - kVersionsAheadUs)) {
    complain(fmt::format("{} us: the versions of {} are {} ms ahead, but no majority of clocks was",
                         world().now_us(), machine.name(), ahead_us / 1'000));
  }
}

}  // namespace quoris::sim
