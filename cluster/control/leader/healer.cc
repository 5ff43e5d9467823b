#include "cluster/control/leader/healer.h"

#include <algorithm>
#include <functional>
#include <iterator>
#include <tuple>
#include <utility>

#include "base/planted.h"
#include "cluster/control/leader/healing_checks.h"
#include "cluster/control/leader/leader_policy.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/healing.h"

namespace quoris::control {

namespace {

// The checks make a plan, which takes milliseconds.
constexpr uint64_t kHealingRetryUs = 1'000'000;

// The staying members that have been down for `delay_us`. Those with replicas come first.
std::vector<NodeNumber> dead_members(const HealingFacts& facts, uint64_t delay_us) {
  std::vector<NodeNumber> dead;
  for (const topology::Member& member : facts.map.members) {
    if (member.state != topology::MemberState::down || member.departs) continue;
    if (facts.view.look(member.number).down_us >= delay_us) dead.push_back(member.number);
  }
  std::ranges::sort(dead, std::greater(), [&facts](NodeNumber node) {
    return std::tuple(holds_replicas(facts.map, node), facts.view.look(node).down_us, node);
  });
  return dead;
}

}  // namespace

std::vector<topology::MapChange> Healer::decide(const HealingFacts& facts) {
  const topology::ClusterMap& map = facts.map;
  if (!map.shares_data() || is_forming(map)) return {};
  unfit_.observe(map, facts.view, facts.now_us);
  std::vector<topology::MapChange> changes;
  if (tidied_ != map.version) {
    changes = obsolete_healing_records(map);
    newcomers_.clear();
    for (const topology::Member& member : map.members) {
      if (member.state == topology::MemberState::down) continue;
      // A stored map may have a vacated member that is up.
      if (is_vacated(map, member)) changes.push_back(cancel_departure(map, member));
      if (can_take_data(member) && is_waiting_newcomer(map, member.number)) {
        newcomers_.push_back(member.number);
      }
    }
    if (!changes.empty()) return changes;
    tidied_ = map.version;
  }
  changes = forget_vacated(facts);
  if (changes.empty()) changes = review_unfit(map);
  if (changes.empty()) changes = vacate_dead(facts);
  if (changes.empty()) changes = release_newcomers(facts);
  return changes;
}

bool Healer::expects_replacement(const HealingFacts& facts) const {
  const topology::ClusterMap& map = facts.map;
  const auto may_replace = [&map](NodeNumber node) { return may_replace_member(map, node); };
  const auto is_due_soon = [&](NodeNumber node) {
    const MemberView seen = facts.view.look(node);
    // After a clean stop, the member is down in the map before gossip misses it.
    const bool has_stopped = (seen.flags & membership::Notes::kLeaving) != 0 &&
                             !QUORIS_PLANTED("healing: balancing follows a clean stop at once");
    return (seen.down_us > 0 || has_stopped) &&
           seen.down_us < topology::kReplaceAfterUs + kHealingRetryUs && holds_replicas(map, node);
  };
  return std::ranges::any_of(newcomers_, may_replace) &&
         std::ranges::any_of(dead_members(facts, 0), is_due_soon) && !has_displaced_replicas(map) &&
         !QUORIS_PLANTED("healing: balancing precedes a replacement");
}

std::string Healer::take_warning() { return std::exchange(warning_, {}); }

std::vector<NodeNumber> Healer::overdue_members(const HealingFacts& facts) const {
  const topology::ClusterMap& map = facts.map;
  const uint64_t delay_us = healing_delay_us(map, topology::kHealAfterSetting);
  if (delay_us == 0) return {};
  std::vector<NodeNumber> overdue = dead_members(facts, delay_us);
  for (const topology::Member& member : map.members) {
    const NodeNumber node = member.number;
    const UnfitTimes::Record& record = unfit_.of(node);
    if (!record.is_unfit || record.unfit_us < delay_us || member.departs) continue;
    const bool is_due =
        member.state == topology::MemberState::down
            ? facts.view.look(node).down_us > 0
            : !is_marked_unfit(map, node) &&
                  (holds_replicas(map, node) || facts.configuration.is_voter(node)) &&
                  !QUORIS_PLANTED("healing: a live member is never replaced");
    if (is_due) overdue.push_back(node);
  }
  return overdue;
}

std::vector<topology::MapChange> Healer::review_unfit(const topology::ClusterMap& map) const {
  const uint64_t delay_us = healing_delay_us(map, topology::kHealAfterSetting);
  std::vector<topology::MapChange> changes;
  for (const topology::Member& member : map.members) {
    const UnfitTimes::Record& record = unfit_.of(member.number);
    const bool is_marked = is_marked_unfit(map, member.number);
    const bool keeps_failing = record.outages > 1 && record.unfit_us >= delay_us &&
                               is_vacated(map, member) &&
                               !QUORIS_PLANTED("healing: a crash loop gets its replicas back");
    const bool is_unfit = (is_marked || keeps_failing) && record.fit_us < delay_us;
    if (is_unfit != is_marked) changes.emplace_back(topology::mark_unfit(member.number, is_unfit));
  }
  return changes;
}

std::vector<topology::MapChange> Healer::vacate_dead(const HealingFacts& facts) {
  const topology::ClusterMap& map = facts.map;
  std::vector<NodeNumber> replacements = newcomers_;
  std::erase_if(replacements, [&map](NodeNumber node) { return !may_replace_member(map, node); });
  std::vector<NodeNumber> replaced = dead_members(facts, topology::kReplaceAfterUs);
  replaced.resize(std::min(replaced.size(), replacements.size()));
  // All go together, because a move waits for every replica that stays.
  std::vector<NodeNumber> due = replaced;
  for (const NodeNumber node : overdue_members(facts)) {
    if (std::ranges::count(due, node) == 0) due.push_back(node);
  }
  if (due.empty()) vacate_obstacle_.clear();
  if (due.empty() || facts.now_us < retry_us_) return {};
  retry_us_ = facts.now_us + kHealingRetryUs;
  VacateCheck check = check_vacating(facts, due);
  if (!check.obstacle.empty() && !replaced.empty()) {
    if (due != replaced) check = check_vacating(facts, replaced);
    due = replaced;
    // The platform waits for the newcomer, and would never bring a node in a better rack.
    if (check.is_only_spread) warning_ = std::exchange(check.obstacle, {});
  }
  vacate_obstacle_ = std::move(check.obstacle);
  if (!vacate_obstacle_.empty()) return {};
  std::vector<topology::MapChange> changes;
  for (size_t i = 0; i < due.size(); ++i) {
    if (i < replacements.size())
      changes.push_back(topology::mark_replacing(replacements[i], due[i]));
    std::ranges::move(vacate(map, *map.find(due[i])), std::back_inserter(changes));
  }
  return changes;
}

std::vector<topology::MapChange> Healer::forget_vacated(const HealingFacts& facts) {
  const topology::ClusterMap& map = facts.map;
  std::map<NodeNumber, uint64_t> before = std::exchange(empty_since_us_, {});
  for (const topology::Member& member : map.members) {
    const NodeNumber node = member.number;
    if (is_vacated(map, member) && facts.view.look(node).down_us > 0 &&
        !holds_replicas(map, node)) {
      empty_since_us_[node] = before.try_emplace(node, facts.now_us).first->second;
    }
  }
  const uint64_t delay_us = healing_delay_us(map, topology::kForgetAfterSetting);
  for (const auto& [node, since_us] : empty_since_us_) {
    if (delay_us == 0 || facts.now_us < since_us + delay_us) continue;
    if (facts.configuration.is_voter(node)) continue;
    if (has_all_majorities(facts) ||
        QUORIS_PLANTED("healing: a member is forgotten in an outage")) {
      return forget(map, *map.find(node));
    }
  }
  return {};
}

std::vector<topology::MapChange> Healer::release_newcomers(const HealingFacts& facts) {
  if (newcomers_.empty() || unreleased_ == facts.map.version) return {};
  if (!is_cluster_whole(facts) && !QUORIS_PLANTED("healing: a newcomer is ready at once"))
    return {};
  const std::vector<NodeNumber> awaiting = members_awaiting_replicas(facts.map);
  std::vector<topology::MapChange> changes;
  for (const NodeNumber node : newcomers_) {
    if (!topology::contains(awaiting, node)) changes.push_back(topology::end_waiting(node));
  }
  if (changes.empty()) unreleased_ = facts.map.version;
  return changes;
}

}  // namespace quoris::control
