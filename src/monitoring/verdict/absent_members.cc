#include "monitoring/verdict/absent_members.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/join_strings.h"
#include "base/planted.h"
#include "base/text.h"
#include "base/units.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "view/failures.h"

namespace quoris::server {
namespace {

std::string rough_duration(uint64_t us) {
  const uint64_t seconds = std::max<uint64_t>((us + kUsPerSecond - 1) / kUsPerSecond, 1);
  if (seconds < 120) return fmt::format("about {} s", seconds);
  const uint64_t minutes = (seconds + 30) / 60;
  return minutes < 120 ? fmt::format("about {} min", minutes)
                       : fmt::format("about {} h", (minutes + 30) / 60);
}

const member::MemberStatus& status_in(const member::ClusterView& view,
                                      const topology::Member& member) {
  return view.statuses[static_cast<size_t>(&member - view.map().members.data())];
}

size_t partitions_to_move(const PlanStatus& shown) {
  return shown.plan.moving + shown.plan.moves.size();
}

std::string risk_of_next_failure(const member::ClusterView& view, const PlanStatus& shown) {
  if (shown.failures_tolerated > 0)
    return fmt::format("The cluster tolerates {}.",
                       counted(shown.failures_tolerated, "more failure"));
  const std::vector<std::string_view> effects = effects_of_failures(view, shown.details);
  size_t serving = 0;
  std::vector<std::string_view> needed;
  for (size_t i = 0; i < effects.size(); ++i) {
    if (!is_in_service(view.statuses[i])) continue;
    ++serving;
    if (effects[i] != kNothingStops) needed.push_back(view.map().members[i].name);
  }
  constexpr size_t kNamesMax = 4;
  if (needed.empty() || needed.size() == serving || needed.size() > kNamesMax)
    return "One more failure can make keys unavailable.";
  return fmt::format("A failure of {} can make keys unavailable.", join_strings(needed, " or "));
}

// A stale replica is not down, but it acknowledges nothing.
bool has_serving_majority(const member::ClusterView& view, const topology::Partition& partition) {
  const auto serving = std::ranges::count_if(partition.replicas, [&view](NodeNumber node) {
    const topology::Member* const holder = view.map().find(node);
    return holder != nullptr && is_in_service(status_in(view, *holder));
  });
  return 2 * static_cast<size_t>(serving) > partition.replicas.size();
}

// Only a primary knows whether its takeover has ended. A member that has not begun to lead any
// partition reports no spare replicas.
bool has_serving_primary(const member::ClusterView& view, const PlanStatus& shown,
                         const topology::Partition& partition) {
  const topology::Member* const primary = view.map().find(partition.primary.node);
  const member::MemberDetails& details =
      shown.details[static_cast<size_t>(primary - view.map().members.data())];
  return (details.spare_replicas && !details.is_interrupted) ||
         QUORIS_PLANTED("verdict: a takeover counts as service");
}

std::string effect_of_absences(const member::ClusterView& view, const PlanStatus& shown,
                               const Verdict& verdict) {
  const std::vector<topology::Partition>& partitions = view.map().partitions;
  const auto orphans = std::ranges::count_if(partitions, [&view](const topology::Partition& each) {
    return view.map().find(each.primary.node) == nullptr || is_absent(view, each.primary.node);
  });
  if (orphans > 0) {
    return partitions.size() == 1
               ? "The keys have no primary."
               : fmt::format("Partitions without a primary: {} of {}.", orphans, partitions.size());
  }
  // A node without a lease, or whose replicas wait for a takeover, can't vouch for the service.
  const bool is_in_doubt =
      verdict.has(Condition::no_lease) || verdict.has(Condition::replicas_not_in_sync);
  const auto is_served = [&](const auto& each) {
    return has_serving_majority(view, each) && has_serving_primary(view, shown, each);
  };
  if (verdict.is_unavailable || is_in_doubt || !std::ranges::all_of(partitions, is_served))
    return {};
  return "All keys are available at QUORUM. " + risk_of_next_failure(view, shown);
}

// Returns why the replicas of a member that is down stay there, or an empty string.
std::string healing_obstacle(const member::ClusterView& view, const topology::Member& member,
                             const PlanStatus& shown, const Verdict& verdict) {
  const auto blocked = std::ranges::find(
      verdict.conditions, condition_row(Condition::heal_blocked).name, &ActiveCondition::name);
  if (blocked != verdict.conditions.end()) {
    const std::string subject = fmt::format("replacing {}: ", member.name);
    const size_t start = blocked->detail.starts_with(subject) ? subject.size() : 0;
    return fmt::format("{} ({})", blocked->detail.substr(start), blocked->name);
  }
  if (member.departs && !is_removed(view.map(), member)) return "it went down while leaving";
  const auto others = std::ranges::count_if(view.statuses, [](const member::MemberStatus& status) {
    return status.state == member::DisplayState::alive ||
           status.state == member::DisplayState::joining;
  });
  if (!member.departs && others < view.map().replication_wanted)
    return "no other node can take its replicas";
  return shown.moves.is_paused ? "rebalancing is paused" : "";
}

std::string outlook_of_dead(const member::ClusterView& view, size_t index, const PlanStatus& shown,
                            const Verdict& verdict) {
  const topology::ClusterMap& map = view.map();
  const topology::Member& member = map.members[index];
  if (const std::string why = healing_obstacle(view, member, shown, verdict); !why.empty())
    return fmt::format("The cluster waits for {}, because {}.", member.name, why);
  if (member.departs) {
    const size_t left = partitions_to_move(shown);
    if (left == 0) return {};
    return fmt::format("The cluster is rebuilding the replicas of {} on other nodes: {} to go.",
                       member.name, counted(left, "partition"));
  }
  uint64_t delay_us = healing_delay_us(map, topology::kHealAfterSetting);
  const auto replaces = [&map](const topology::Member& other) {
    return may_replace_member(map, other.number);
  };
  using topology::kReplaceAfterUs;
  if (std::ranges::any_of(map.members, replaces) && (delay_us == 0 || delay_us > kReplaceAfterUs))
    delay_us = kReplaceAfterUs;
  if (delay_us == 0)
    return fmt::format("The cluster waits for {}, because `heal-after` is 0.", member.name);
  return fmt::format("Unless {} returns, the cluster {} in {}.", member.name,
                     holds_replicas(map, member.number)
                         ? "starts to rebuild its replicas on other nodes"
                         : "stops waiting for it",
                     rough_duration(delay_us - std::min(delay_us, shown.details[index].down_us)));
}

// Returns the last one, or null.
const ActiveCondition* blame_absence_for(Condition condition, Verdict& verdict) {
  const ActiveCondition* last = nullptr;
  for (ActiveCondition& each : verdict.conditions) {
    if (each.name != condition_row(condition).name) continue;
    blame_absence(each);
    last = &each;
  }
  return last;
}

}  // namespace

bool is_absent(const member::ClusterView& view, NodeNumber node) {
  const topology::Member& member = *view.map().find(node);
  const member::MemberStatus& status = status_in(view, member);
  return !is_in_service(status) && status.state != member::DisplayState::joining &&
         (!is_vacated(view.map(), member) || holds_replicas(view.map(), node));
}

bool do_absences_explain_plan(const member::ClusterView& view, const PlanStatus& shown) {
  const topology::ClusterMap& map = view.map();
  const size_t to_move = partitions_to_move(shown);
  return std::ranges::any_of(map.members, [&](const topology::Member& member) {
    if (!is_absent(view, member.number) || !holds_replicas(map, member.number)) return false;
    return is_removed(map, member) ? to_move > 0 && !shown.moves.is_paused : to_move == 0;
  });
}

void blame_absence(ActiveCondition& consequence) {
  consequence.caused_by = condition_row(Condition::member_down).name;
}

std::string outlook_of_vacated(const topology::ClusterMap& map, const topology::Member& member) {
  const uint64_t delay_us = healing_delay_us(map, topology::kForgetAfterSetting);
  if (delay_us == 0) return {};
  return fmt::format(
      "Unless {} returns, the cluster removes it {} after its replicas were rebuilt.", member.name,
      rough_duration(delay_us));
}

void add_absent_members(const member::ClusterView& view, const PlanStatus& shown,
                        Verdict& verdict) {
  const std::vector<topology::Member>& members = view.map().members;
  bool is_first = true;
  for (size_t i = 0; i < members.size(); ++i) {
    if (!is_absent(view, members[i].number)) continue;
    const member::DisplayState state = view.statuses[i].state;
    ActiveCondition& added = verdict.add(
        Condition::member_down, fmt::format("{} is {}", members[i].name, member::name_of(state)));
    if (std::exchange(is_first, false)) {
      added.effect = effect_of_absences(view, shown, verdict);
      blame_absence_for(Condition::no_failure_tolerated, verdict);
    }
    // Without a majority the cluster does nothing, and the critical conditions have the remedy.
    if (state != member::DisplayState::down || verdict.is_unavailable) continue;
    added.next = outlook_of_dead(view, i, shown, verdict);
    if (const ActiveCondition* blocked = blame_absence_for(Condition::heal_blocked, verdict)) {
      added.remedy = blocked->remedy;
    } else if (members[i].departs && partitions_to_move(shown) > 0 &&
               healing_obstacle(view, members[i], shown, verdict).empty()) {
      added.remedy = "Wait for the rebuild, and stop no other node.";
    }
  }
}

}  // namespace quoris::server
