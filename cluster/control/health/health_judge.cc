#include "cluster/control/health/health_judge.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/split.h"

namespace quoris::control {

namespace {

using topology::ClusterMap;
using topology::Degradation;

// Three freezes or six restarts are flapping. A restart counts less: it is detected sooner, and an
// operator may have asked for it.
constexpr uint32_t kFreezePenalty = 2;
constexpr uint32_t kRestartPenalty = 1;
constexpr uint32_t kFlappingPenalty = 6;

// A freeze counts double if it is detected within this time after the node's last return.
constexpr uint64_t kRelapseUs = 5'000'000;

// CPU use in thousandths of a core: an event loop is saturated above the first value, and too idle
// to be delayed by its own work below the second. Smaller differences than the third are noise.
constexpr uint64_t kSaturatedPermille = 700;
constexpr uint64_t kWorkingPermille = 100;
constexpr uint64_t kNoisePermille = 20;

// Fsyncs that replies do not wait for may be this many times slower. Beyond that they approach the
// second after which they hold up replies too.
constexpr uint64_t kUnawaitedSyncFactor = 10;

// REQUIRES: `values` is not empty.
uint64_t lower_median(std::vector<uint64_t> values) {
  std::ranges::sort(values);
  return values[(values.size() - 1) / 2];
}

// Noise on a busy machine must not restart the wait, but a frequent symptom must outweigh it.
uint64_t count_tolerable(uint64_t total_us, uint64_t step_us, bool is_tolerable) {
  return is_tolerable ? total_us + step_us : total_us - std::min(total_us, 2 * step_us);
}

// Adds one round to the evidence in a member's record.
void weigh_symptom(auto& record, uint64_t step_us, uint64_t confirm_us) {
  if (record.symptom == Degradation::none) {
    record.evidence_us -= std::min(record.evidence_us, step_us);
    record.well_us += step_us;
    if (record.evidence_us == 0) record.slowness.reset();
  } else {
    record.evidence_us = std::min(record.evidence_us + step_us, confirm_us);
    record.well_us = 0;
  }
  const bool is_confirmed = record.confirmed_us > 0 || record.evidence_us == confirm_us;
  record.confirmed_us = is_confirmed && record.evidence_us > 0 ? record.confirmed_us + step_us : 0;
}

// Compares the members that are in service with each other, as of one probe round.
class Comparison {
 public:
  Comparison(const ClusterMap& map, const HealthReports& reports) {
    for (const auto& [author, report] : reports) {
      if (topology::can_be_primary(map, author)) reports_.emplace(author, &report);
    }
    std::vector<uint64_t> all;
    for (const topology::Member& member : map.members) {
      if (!topology::can_be_primary(map, member.number)) continue;
      const std::vector<uint64_t> seen = round_trips_to(member.number);
      all.push_back(seen.empty() ? kUnreachableUs : lower_median(seen));
      // One observer cannot tell which end of its link is at fault.
      if (seen.size() > 1) round_trips_us_[member.number] = all.back();
    }
    std::ranges::sort(all);
    if (!all.empty()) majority_us_ = all[all.size() / 2];
    if (QUORIS_PLANTED("health: nodes are not compared")) majority_us_ = 0;
  }

  // The round trip within which a majority of the members is reached.
  [[nodiscard]] uint64_t majority_us() const { return majority_us_; }

  // REQUIRES: the member has a symptom.
  [[nodiscard]] uint64_t round_trip_us(NodeNumber member) const {
    return round_trips_us_.at(member);
  }

  [[nodiscard]] Degradation symptom(NodeNumber member, uint64_t limit_us) const {
    const auto found = round_trips_us_.find(member);
    // Probes understate stalls: a probe waits for half of one, but a write may wait for several.
    if (lags_alone(member) && !QUORIS_PLANTED("health: short stalls are tolerated")) limit_us /= 2;
    if (found == round_trips_us_.end() || found->second < limit_us) return Degradation::none;
    if (is_slowed_by_work(member) && !QUORIS_PLANTED("health: a busy node is degraded")) {
      return Degradation::none;
    }
    return found->second >= kUnreachableUs ? Degradation::unreachable : Degradation::slow;
  }

  // Probes do not touch the disk. A member's fsyncs are compared with those of others that write.
  [[nodiscard]] bool has_slow_disk(NodeNumber member, uint64_t floor_us, uint64_t ratio) const {
    const auto own = reports_.find(member);
    if (own == reports_.end() || QUORIS_PLANTED("health: a slow disk is ignored")) return false;
    const HealthReport& report = *own->second;
    if (report.sync_us < floor_us * (report.awaits_syncs ? 1 : kUnawaitedSyncFactor)) return false;
    const uint64_t usual_us = usual_sync_us(member);
    return usual_us > 0 && report.sync_us >= ratio * usual_us && !is_slowed_by_work(member);
  }

  // The median fsync time of the other members, or 0 if fewer than two of them write.
  [[nodiscard]] uint64_t usual_sync_us(NodeNumber member) const {
    std::vector<uint64_t> others;
    for (const auto& [author, other] : reports_) {
      if (author != member && other->sync_us > 0) others.push_back(other->sync_us);
    }
    return others.size() > 1 ? lower_median(std::move(others)) : 0;
  }

  // Returns true if most observers report their link to the member as stuck, and the member has
  // confirmed that to any node. A frozen or isolated node confirms nothing, so this needs no time
  // to tell it from a brief stall. A stuck link soon times out, so a closed one counts if the
  // member `was_stuck` in the last round.
  [[nodiscard]] bool is_stuck(NodeNumber member, bool was_stuck) const {
    const std::vector<uint64_t> seen = round_trips_to(member);
    const auto stuck = std::ranges::count(seen, kStuckUs) +
                       (was_stuck ? std::ranges::count(seen, kUnreachableUs) : 0);
    return 2 * static_cast<size_t>(stuck) > seen.size() &&
           std::ranges::any_of(reports_, [member](const auto& each) {
             return each.second->lists_as_stuck(member);
           });
  }

  // One healthy primary's word suffices, because it has compared the member with other replicas.
  [[nodiscard]] bool is_bottleneck(const ClusterMap& map, NodeNumber member) const {
    const auto complains = [&](const auto& each) {
      return each.first != member &&
             each.second->link_to(member).round_trip_us == kBottleneckRoundTripUs &&
             !topology::is_degraded(map, each.first);
    };
    return std::ranges::any_of(reports_, complains) && !is_slowed_by_work(member);
  }

  // Returns true if the member would have no symptom without a mark.
  [[nodiscard]] bool is_within(const ClusterMap& map, NodeNumber member, uint64_t limit_us,
                               uint64_t ratio) const {
    return symptom(member, limit_us) == Degradation::none && !is_bottleneck(map, member) &&
           !has_slow_disk(member, topology::degraded_latency_us(map), ratio);
  }

 private:
  [[nodiscard]] std::vector<uint64_t> round_trips_to(NodeNumber member) const {
    std::vector<uint64_t> seen;
    for (const auto& [author, report] : reports_) {
      if (author != member) seen.push_back(report->link_to(member).round_trip_us);
    }
    return seen;
  }

  // The member's event loop runs late, and most other members' loops do not.
  [[nodiscard]] bool lags_alone(NodeNumber member) const {
    const auto own = reports_.find(member);
    if (own == reports_.end() || !own->second->is_lagging) return false;
    const auto lagging =
        std::ranges::count_if(reports_, [](const auto& each) { return each.second->is_lagging; });
    return 2 * static_cast<size_t>(lagging) < reports_.size();
  }

  // The member does more work than the others. That work would follow its roles to the next node.
  [[nodiscard]] bool is_slowed_by_work(NodeNumber member) const {
    const auto own = reports_.find(member);
    if (own == reports_.end()) return false;
    if (own->second->is_busy) return true;
    std::vector<uint64_t> others;
    for (const auto& [author, report] : reports_) {
      if (author != member) others.push_back(report->cpu_permille);
    }
    const uint64_t usual = lower_median(std::move(others));
    const uint64_t used = own->second->cpu_permille;
    if (used >= kSaturatedPermille) return used > usual + kNoisePermille;
    // On a shared machine, an event loop is saturated with less than a whole core.
    return own->second->is_lagging && used >= kWorkingPermille && used > usual + usual / 4;
  }

  std::map<NodeNumber, const HealthReport*> reports_;
  std::map<NodeNumber, uint64_t> round_trips_us_;  // most observers measure at least this
  uint64_t majority_us_ = 0;
};

}  // namespace

void HealthJudge::observe(const ClusterMap& map, const HealthReports& reports,
                          const std::set<NodeNumber>& without_map, uint64_t now_us) {
  const uint64_t round_us = options_.round_us(map.members.size());
  // A late round counts for more, or a leader that is short of CPU would judge itself too late. But
  // the time of a long freeze proves nothing.
  const uint64_t step_us = std::min(now_us - std::exchange(now_us_, now_us), 3 * round_us);
  if (records_.empty() || !topology::is_split(map)) unsplit_us_ = now_us;
  std::erase_if(records_, [&map](const auto& each) { return map.find(each.first) == nullptr; });
  const Comparison comparison(map, reports);
  const uint64_t floor_us = topology::degraded_latency_us(map);
  const uint64_t limit_us = std::max(floor_us, options_.slow_ratio * comparison.majority_us());
  for (const topology::Member& member : map.members) {
    Record& record = records_[member.number];
    const Degradation mark = topology::degradation_of(map, member.number);
    count_failures(member, record);
    follow_mark(mark != Degradation::none, step_us, record);
    if (floor_us == 0 || !topology::can_be_primary(map, member.number)) {
      record.symptom = Degradation::none;
      record.evidence_us = record.well_us = record.confirmed_us = 0;
      record.stuck = Stuck::no;
      continue;
    }
    const bool is_tolerable =
        !without_map.contains(member.number) &&
        comparison.is_within(map, member.number, limit_us, options_.slow_ratio);
    record.tolerable_us = count_tolerable(record.tolerable_us, step_us, is_tolerable);
    // Only `slow` has hysteresis, and that ends. Otherwise a distant member would stay marked.
    const bool was_slow = mark == Degradation::slow;
    record.symptom = comparison.symptom(member.number, was_slow ? limit_us / 2 : limit_us);
    if (record.symptom == Degradation::slow) {
      record.slowness = Slowness{.latency_us = comparison.round_trip_us(member.number),
                                 .usual_us = comparison.majority_us()};
    }
    // A report from a brief stall arrives late, and is replaced before the next round.
    if (record.symptom == Degradation::none ||
        !comparison.is_stuck(member.number, record.stuck != Stuck::no)) {
      record.stuck = Stuck::no;
    } else if (!QUORIS_PLANTED("health: a node with stuck links is judged slowly")) {
      record.stuck = record.stuck == Stuck::no ? Stuck::once : Stuck::confirmed;
    }
    if (record.symptom == Degradation::none &&
        comparison.has_slow_disk(member.number, was_slow ? floor_us / 2 : floor_us,
                                 was_slow ? options_.slow_ratio / 2 : options_.slow_ratio)) {
      record.symptom = Degradation::slow;
      record.slowness = Slowness{.is_disk = true,
                                 .latency_us = reports.at(member.number).sync_us,
                                 .usual_us = comparison.usual_sync_us(member.number)};
    }
    if (record.symptom != Degradation::unreachable &&
        comparison.is_bottleneck(map, member.number)) {
      record.symptom = Degradation::slow;
      record.slowness = Slowness{.is_bottleneck = true};
    }
    if (without_map.contains(member.number)) record.symptom = Degradation::unreachable;
    if (was_slow && is_tolerable && 2 * record.tolerable_us >= 5 * record.hold_us) {
      record.symptom = Degradation::none;
      record.evidence_us = 0;
      record.well_us = record.hold_us;
    }
    weigh_symptom(record, step_us, options_.confirm_rounds * round_us);
  }
}

bool HealthJudge::ignores_as_leader(NodeNumber member) const {
  const auto found = records_.find(member);
  if (found == records_.end() || QUORIS_PLANTED("health: a degraded node stays the leader") ||
      QUORIS_PLANTED("health: a starved leader is not shunned")) {
    return false;
  }
  // Require a current symptom: after a network partition, old evidence may blame a healthy leader.
  if (found->second.symptom == Degradation::none) return false;
  const uint64_t confirmed_us = found->second.confirmed_us;
  return confirmed_us > options_.step_down_us &&
         confirmed_us <= options_.step_down_us + options_.ignore_leader_us;
}

std::optional<HealthJudge::Slowness> HealthJudge::slowness_of(NodeNumber member) const {
  const auto found = records_.find(member);
  return found == records_.end() ? std::nullopt : found->second.slowness;
}

// The planner avoids degraded members, but a verdict takes time. So a member counts
// as healthy only after it has gone without a symptom for that time since the split.
bool HealthJudge::delays_rebalancing(const ClusterMap& map) const {
  const uint64_t split_for_us = now_us_ - unsplit_us_;
  // A member with intermittent symptoms may never get a verdict, so the wait has a limit.
  const uint64_t limit_us =
      QUORIS_LIMIT("health: moves follow a split at once", options_.flap_window_us, uint64_t{0});
  if (split_for_us >= limit_us || !topology::is_split(map) ||
      topology::degraded_latency_us(map) == 0 || topology::has_displaced_replicas(map) ||
      QUORIS_PLANTED("split: its moves don't wait for the nodes' health")) {
    return false;
  }
  const std::vector<NodeNumber>& first = map.partitions.front().replicas;
  const auto is_unmoved = [&first](const auto& one) { return one.settled() == first; };
  if (first.size() < map.replication_wanted || !std::ranges::all_of(map.partitions, is_unmoved)) {
    return false;
  }
  const uint64_t confirm_us = options_.confirm_rounds * options_.round_us(map.members.size());
  size_t degraded = 0;
  size_t unproven = 0;
  for (const auto& [member, record] : records_) {
    if (topology::is_degraded(map, member)) {
      ++degraded;
    } else if (record.evidence_us > 0 && !QUORIS_PLANTED("split: its moves overtake a verdict")) {
      return true;  // even one mark changes the plan
    } else if (std::min(record.well_us, split_for_us) < confirm_us) {
      ++unproven;
    }
  }
  return unproven > 0 && degraded + unproven > first.size() / 2;
}

// A failure is counted when the member returns, because only then is a restart known.
void HealthJudge::count_failures(const topology::Member& member, Record& record) const {
  std::erase_if(record.failures, [this](const Failure& failure) {
    return now_us_ > failure.at_us + options_.flap_window_us;
  });
  if (member.state == topology::MemberState::down && !std::exchange(record.was_down, true)) {
    record.down_us = now_us_;
  }
  if (member.state != topology::MemberState::up) return;
  const bool has_restarted = std::exchange(record.boot, member.boot) != member.boot;
  if (!std::exchange(record.was_down, false)) return;
  if (QUORIS_PLANTED("health: a flapping node regains its partitions")) return;
  const bool is_relapse =
      !record.failures.empty() && record.down_us < record.failures.back().at_us + kRelapseUs;
  const uint32_t freeze_penalty = is_relapse ? 2 * kFreezePenalty : kFreezePenalty;
  record.failures.push_back(
      {.at_us = now_us_, .penalty = has_restarted ? kRestartPenalty : freeze_penalty});
}

void HealthJudge::follow_mark(bool is_marked, uint64_t step_us, Record& record) const {
  if (!is_marked) {
    record.marked_us = 0;
    if (record.well_us >= 2 * options_.hold_us_max) record.hold_us = 0;
    return;
  }
  if (record.marked_us == 0) {
    record.hold_us = std::clamp(2 * record.hold_us, options_.hold_us, options_.hold_us_max);
    record.well_us = record.tolerable_us = 0;
  }
  record.marked_us += step_us;
  record.failures.clear();
}

HealthJudge::Claim HealthJudge::claim_of(const ClusterMap& map, NodeNumber member) const {
  using Priority = Claim::Priority;
  const Degradation mark = topology::degradation_of(map, member);
  const auto found = records_.find(member);
  if (found == records_.end() || !topology::can_be_primary(map, member)) {
    return {member, mark, Priority::absent};
  }
  const Record& record = found->second;
  if (mark != Degradation::none) {
    // The reason changes in one direction only, so that it does not alternate.
    const bool is_worse = mark == Degradation::slow && record.symptom == Degradation::unreachable;
    if (record.symptom != Degradation::none) {
      return {member, is_worse ? record.symptom : mark, Priority::persisting};
    }
    const bool has_recovered = record.marked_us > 0 && record.well_us >= record.hold_us &&
                               !QUORIS_PLANTED("health: a node stays degraded");
    return {member, has_recovered ? Degradation::none : mark, Priority::recovering};
  }
  const uint64_t confirm_us = options_.confirm_rounds * options_.round_us(map.members.size());
  if ((record.stuck == Stuck::confirmed || record.evidence_us >= confirm_us) &&
      !QUORIS_PLANTED("health: a sick node keeps its partitions")) {
    return {member, record.symptom, Priority::confirmed};
  }
  uint32_t penalty = 0;
  for (const Failure& failure : record.failures) penalty += failure.penalty;
  if (penalty < kFlappingPenalty) return {};
  return {member, Degradation::flapping, Priority::flapping};
}

std::vector<topology::MapChange> HealthJudge::verdicts(const ClusterMap& map,
                                                       NodeNumber leader) const {
  std::vector<Claim> claims;
  for (const topology::Member& member : map.members) {
    const Claim claim = claim_of(map, member.number);
    if (claim.reason != Degradation::none) claims.push_back(claim);
  }
  std::ranges::stable_sort(claims, std::greater{}, &Claim::priority);
  if (!QUORIS_PLANTED("health: a majority is degraded")) {
    claims.resize(std::min(claims.size(), (map.members.size() - 1) / 2));
  }
  if (topology::degraded_latency_us(map) == 0) claims.clear();
  // Removals come first, so that no version of the map has too many marks.
  std::vector<topology::MapChange> changes = topology::forget_degraded(map);
  for (const topology::Member& member : map.members) {
    if (std::ranges::count(claims, member.number, &Claim::member) > 0) continue;
    if (!topology::is_degraded(map, member.number)) continue;
    changes.emplace_back(topology::mark_degraded(member.number, Degradation::none));
  }
  // A full map would refuse the mark again and again.
  const bool has_room = map.settings.size() < topology::kSettingsMax;
  for (const Claim& claim : claims) {
    if (!has_room || topology::degradation_of(map, claim.member) == claim.reason) continue;
    changes.emplace_back(topology::mark_degraded(claim.member, claim.reason));
  }
  if (changes.empty()) return failovers(map, leader);
  return changes;
}

// A node without a symptom is left to transfer its partitions itself, which loses nothing.
std::vector<topology::MapChange> HealthJudge::failovers(const ClusterMap& map,
                                                        NodeNumber leader) const {
  std::vector<topology::MapChange> changes;
  if (QUORIS_PLANTED("health: the leader waits for a sick node's transfers")) return changes;
  for (const auto& [member, record] : records_) {
    // Stuck links carry no transfer. A leader gives way first: a large entry could block its log.
    const bool is_due = record.marked_us >= options_.transfer_us ||
                        (record.stuck == Stuck::confirmed && member != leader);
    if (record.symptom == Degradation::none || !is_due) continue;
    if (!topology::is_degraded(map, member)) continue;
    std::vector<topology::PrimaryStep> steps = topology::fail_over_degraded(map, member);
    if (!steps.empty()) changes.emplace_back(topology::SetPrimaries{.steps = std::move(steps)});
  }
  return changes;
}

uint64_t usual_sync_us(const ClusterMap& map, const HealthReports& reports, NodeNumber member) {
  if (QUORIS_PLANTED("pacing: a busy log is compared with idle ones"))
    return Comparison(map, reports).usual_sync_us(member);
  uint64_t usual_us = 0;
  for (const topology::Partition& partition : map.partitions) {
    if (!topology::contains(partition.replicas, member)) continue;
    std::vector<uint64_t> others;
    for (const NodeNumber node : partition.replicas) {
      const auto report = reports.find(node);
      if (node != member && report != reports.end() && report->second.sync_us > 0 &&
          topology::can_be_primary(map, node)) {
        others.push_back(report->second.sync_us);
      }
    }
    if (others.size() > 1) usual_us = std::max(usual_us, lower_median(std::move(others)));
  }
  return usual_us;
}

NodeNumber choose_relay(const HealthReports& reports, NodeNumber from, NodeNumber to) {
  const auto own = reports.find(from);
  NodeNumber best = topology::kNoNode;
  if (own == reports.end()) return best;
  uint64_t best_us = kUnreachableUs;
  for (const auto& [relay, report] : reports) {
    const LinkReport first = own->second.link_to(relay);
    const LinkReport second = report.link_to(to);
    if (relay == from || relay == to || first.is_unresponsive || second.is_unresponsive) continue;
    const uint64_t both_us = uint64_t{first.round_trip_us} + second.round_trip_us;
    if (both_us >= best_us) continue;
    best = relay;
    best_us = both_us;
  }
  return best;
}

}  // namespace quoris::control
