#include "cluster/control/leader/move_guard.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "cluster/control/leader/leader_policy.h"
#include "cluster/control/leader/room_estimate.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/group_fit.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/split_policy.h"

namespace quoris::control {

namespace {

// A review makes a few plans, which take milliseconds each.
constexpr uint64_t kRoomReviewUs = 1'000'000;
// Reports are not relayed, so one may never arrive. Gossip's figures then stand in for it.
constexpr uint64_t kReportWaitMaxUs = 3'000'000;

}  // namespace

std::vector<topology::MapChange> MoveGuard::review(const HealingFacts& facts) {
  if (facts.now_us < review_us_) return {};
  review_us_ = facts.now_us + kRoomReviewUs;
  const topology::ClusterMap& map = facts.map;
  const auto is_marked = [&map](const auto& member) { return is_closed(map, member.number); };
  const bool has_marks = std::ranges::any_of(map.members, is_marked) || has_deferral_mark(map);
  if (!has_marks && moves_under_way(map) == 0) {
    plan_obstacle_.clear();
    return {};
  }
  const RoomEstimate estimate(map, facts.view);
  if (awaits_reports(estimate, facts.now_us)) return {};
  return update_marks(facts, estimate);
}

std::vector<topology::MapChange> MoveGuard::admit(const HealingFacts& facts,
                                                  std::vector<topology::PlaceStep>& batch) {
  batch_obstacle_.clear();
  if (batch.empty()) return {};
  const RoomEstimate estimate(facts.map, facts.view);
  const bool waits = awaits_reports(estimate, facts.now_us);
  std::vector<topology::MapChange> marks;
  if (!waits) marks = update_marks(facts, estimate);
  if (waits || !marks.empty()) batch.clear();
  const RoomShortages shortages = estimate.trim(batch);
  if (batch.empty() && moves_under_way(facts.map) == 0) {
    batch_obstacle_ = describe_shortages(facts.map, shortages);
  }
  return marks;
}

bool MoveGuard::allows_split(const HealingFacts& facts) {
  split_obstacle_.clear();
  if (!is_split_imminent(facts.map) || QUORIS_PLANTED("split: it begins without memory")) {
    return true;
  }
  RoomShortages shortages;
  for (const topology::Member& member : facts.map.members) {
    const topology::RoomReport* const room = facts.view.look(member.number).room;
    if (room == nullptr || room->split_shortage == 0) continue;
    shortages[member.number] = {.resource = topology::kLacksMemory, .bytes = room->split_shortage};
  }
  const topology::GroupFit fit = topology::check_group_fit(
      facts.map, [&facts](NodeNumber number) { return facts.view.look(number).room; });
  const std::string lack =
      shortages.empty() ? fit.obstacle : describe_shortages(facts.map, shortages);
  if (!lack.empty()) split_obstacle_ = "for the split, " + lack;
  return lack.empty() && fit.is_known;
}

const std::string& MoveGuard::obstacle() const {
  if (!split_obstacle_.empty()) return split_obstacle_;
  return plan_obstacle_.empty() ? batch_obstacle_ : plan_obstacle_;
}

bool MoveGuard::awaits_reports(const RoomEstimate& estimate, uint64_t now_us) {
  const bool has_paused = now_us > std::exchange(asked_us_, now_us) + kReportWaitMaxUs;
  if (!estimate.lacks_reports()) {
    incomplete_since_us_.reset();
    return false;
  }
  if (has_paused || !incomplete_since_us_) incomplete_since_us_ = now_us;
  return now_us < *incomplete_since_us_ + kReportWaitMaxUs;
}

std::vector<topology::MapChange> MoveGuard::update_marks(const HealingFacts& facts,
                                                         const RoomEstimate& estimate) {
  const topology::ClusterMap& map = facts.map;
  review_us_ = facts.now_us + kRoomReviewUs;
  RoomEstimate::Fitting fitting;
  if (!estimate.is_ample()) fitting = estimate.fit_plan();
  std::vector<topology::MapChange> changes;
  for (const topology::Member& member : map.members) {
    const auto lack = fitting.closed.find(member.number);
    const std::string_view resource = lack == fitting.closed.end() ? "" : lack->second.resource;
    if (resource == closed_for(map, member.number)) continue;
    changes.emplace_back(topology::mark_closed(member.number, resource));
  }
  if (fitting.defers_balancing != has_deferral_mark(map))
    changes.emplace_back(topology::mark_deferral(fitting.defers_balancing));
  // A member that merely has less than its share, or is passed over, needs no attention.
  if (fitting.plan.blocked == 0 && map.replication_in_force >= map.replication_wanted) {
    if (has_replicas_to_vacate(map)) fitting.closed.clear();
    std::erase_if(fitting.closed, [&](const auto& one) { return holds_replicas(map, one.first); });
  }
  plan_obstacle_ = describe_shortages(map, fitting.closed);
  return changes;
}

}  // namespace quoris::control
