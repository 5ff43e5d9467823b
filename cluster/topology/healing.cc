#include "cluster/topology/healing.h"

#include <algorithm>
#include <optional>

#include "base/planted.h"
#include "base/units.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/node_numbers.h"
#include "cluster/topology/rejoin.h"
#include "cluster/topology/ring.h"
#include "cluster/topology/split.h"

namespace quoris::topology {

namespace {

std::vector<ForgottenMember> forgotten_members(const ClusterMap& map) {
  return map.get(kForgottenSetting).value_or(ForgottenMembers());
}

void add_forgotten(std::vector<ForgottenMember>& forgotten, const Member& member) {
  if (forgotten.size() >= kForgottenMax) forgotten.erase(forgotten.begin());
  forgotten.push_back({.number = member.number, .boot = member.boot, .name = member.name});
}

SetSetting store_forgotten(const std::vector<ForgottenMember>& members) {
  return set_key(kForgottenSetting, members.empty() ? std::nullopt : std::optional(members));
}

SetSetting mark_surplus(NodeNumber node) { return set_flag(kSurplusNode.of(node)); }

// Until then every joiner receives all partitions, and its readiness waits for those moves.
bool has_first_members(const ClusterMap& map) {
  const auto is_absent = [](const Member& member) {
    return member.state != MemberState::up && member.state != MemberState::joining;
  };
  return map.members.size() > map.replication_wanted || std::ranges::any_of(map.members, is_absent);
}

// A surplus member counts again once it has filled a gap. While a vacated member is listed, a new
// node may still arrive for the same gap.
bool counts_again(const ClusterMap& map, const Member& member) {
  if (member.departs || !holds_replicas(map, member.number)) return false;
  const auto counted = std::ranges::count_if(map.members, [&map](const Member& other) {
    return other.departs || !is_surplus(map, other.number);
  });
  return counted < map.replication_wanted;
}

// The member and another one count as one, but only while both are listed.
bool shares_its_place(const ClusterMap& map, NodeNumber node) {
  return std::ranges::any_of(split_state(map).replacements, [&](const Replacement& pair) {
    if (pair.replaced != node && pair.newcomer != node) return false;
    const Member& other = *map.find(pair.replaced == node ? pair.newcomer : pair.replaced);
    return !other.departs && !is_surplus(map, other.number);
  });
}

// The cluster had outgrown its partition with this member, so nobody has joined in its place.
bool has_interrupted_split(const ClusterMap& map, const Member& member) {
  const SplitState state = split_state(map);
  return state.is_automatic && state.failures > 0 && state.since == member.changed &&
         !QUORIS_PLANTED("split: a death cancels it for good");
}

}  // namespace

uint64_t healing_delay_us(const ClusterMap& map, MapKey<NumberValue> setting) {
  const uint64_t seconds = map.get(setting).value_or(0);
  return std::min(seconds, uint64_t{kHealingDelayMaxSeconds}) * kUsPerSecond;
}

bool holds_replicas(const ClusterMap& map, NodeNumber node) {
  return std::ranges::any_of(map.partitions, [node](const Partition& partition) {
    return contains(partition.replicas, node) || contains(partition.future, node);
  });
}

bool has_replicas_to_vacate(const ClusterMap& map) {
  return std::ranges::any_of(map.members, [&map](const Member& member) {
    return (is_vacated(map, member) || is_excluded(map, member.number)) &&
           holds_replicas(map, member.number);
  });
}

bool has_displaced_replicas(const ClusterMap& map) {
  return std::ranges::any_of(map.members, [&map](const Member& member) {
    return !is_placed(map, member) && holds_replicas(map, member.number);
  });
}

std::vector<MapChange> mark_joiner(const ClusterMap& map, const Member& joiner) {
  std::vector<MapChange> marks;
  if (!map.shares_data() || is_forming(map)) return marks;
  NodeNumber predecessor = kNoNode;
  for (const Member& member : map.members) {
    if (successor_of(map, member) == &joiner) predecessor = member.number;
  }
  const bool returns =
      is_surplus(map, predecessor) || shares_its_place(map, predecessor) ||
      std::ranges::count(forgotten_members(map), joiner.name, &ForgottenMember::name) > 0;
  if (returns && is_unsplit(map)) marks.emplace_back(mark_surplus(joiner.number));
  if (has_first_members(map)) marks.push_back(mark_replacing(joiner.number, predecessor));
  return marks;
}

bool is_waiting_newcomer(const ClusterMap& map, NodeNumber node) {
  return map.has(kNewcomerNode.of(node));
}

bool may_replace_member(const ClusterMap& map, NodeNumber newcomer) {
  if (!is_waiting_newcomer(map, newcomer)) return false;
  const uint64_t number = map.get(kNewcomerNode.of(newcomer)).value_or(0);
  const Member* const replaced = map.find(static_cast<NodeNumber>(number));
  return number == 0 || (replaced != nullptr && !replaced->departs);
}

MapChange mark_replacing(NodeNumber newcomer, NodeNumber replaced) {
  return set_key(kNewcomerNode.of(newcomer), raw(replaced));
}

MapChange end_waiting(NodeNumber newcomer) {
  return set_key(kNewcomerNode.of(newcomer), std::nullopt);
}

bool is_surplus(const ClusterMap& map, NodeNumber node) {
  return map.has(kSurplusNode.of(node)) &&
         !QUORIS_PLANTED("healing: a returned member counts as growth");
}

std::vector<MapChange> vacate(const ClusterMap& map, const Member& member) {
  const bool is_down = member.state == MemberState::down;
  std::vector<MapChange> changes{is_down ? mark_vacated(map, member.number)
                                         : MapChange(mark_unfit(member.number, true))};
  if (is_unsplit(map) && !has_interrupted_split(map, member)) {
    changes.emplace_back(mark_surplus(member.number));
  }
  if (!is_down) return changes;
  changes.emplace_back(SetDeparting{
      .member = {.number = member.number, .boot = member.boot, .version = map.version}});
  return changes;
}

std::vector<MapChange> forget(const ClusterMap& map, const Member& member) {
  std::vector<ForgottenMember> forgotten = forgotten_members(map);
  add_forgotten(forgotten, member);
  return {store_forgotten(forgotten),
          RemoveMember{
              .member = {.number = member.number, .boot = member.boot, .version = map.version}}};
}

void forget_blocked_rejoiners(const ClusterMap& map, std::vector<MapChange>& changes) {
  if (QUORIS_PLANTED("loss: FORCE bans a node that waits to rejoin")) return;
  std::vector<ForgottenMember> forgotten;
  for (const MapChange& change : changes) {
    const auto* const removal = std::get_if<RemoveMember>(&change);
    if (removal == nullptr) continue;
    const Member& member = *map.find(removal->member.number);
    if (!is_removed_by_force(map, member) || !is_rejoin_blocked(map, member)) continue;
    if (successor_of(map, member) != nullptr) continue;
    if (forgotten.empty()) forgotten = forgotten_members(map);
    add_forgotten(forgotten, member);
  }
  if (!forgotten.empty()) changes.insert(changes.begin(), store_forgotten(forgotten));
}

bool was_forgotten(const ClusterMap& map, NodeNumber number, BootNumber boot) {
  return std::ranges::any_of(forgotten_members(map), [&](const ForgottenMember& former) {
    return former.number == number && generation_of(former.boot) == generation_of(boot);
  });
}

bool has_forgotten_members(const ClusterMap& map) { return map.has(kForgottenSetting); }

std::vector<MapChange> obsolete_healing_records(const ClusterMap& map) {
  std::vector<MapChange> changes = forget_former_members(map, KeyLifetime::healing);
  for (const Member& member : map.members) {
    if (auto change = unmark_vacated(map, member)) changes.push_back(*std::move(change));
  }
  // Only one, because it changes the count for the others.
  const auto counted = std::ranges::find_if(map.members, [&map](const Member& member) {
    return is_surplus(map, member.number) && (!is_unsplit(map) || counts_again(map, member));
  });
  if (counted != map.members.end()) {
    changes.emplace_back(set_flag(kSurplusNode.of(counted->number), false));
  }
  std::vector<ForgottenMember> forgotten = forgotten_members(map);
  const auto is_listed = [&map](const ForgottenMember& former) {
    const Member* const member = map.find_name(former.name);
    return member != nullptr && member->state != MemberState::joining;
  };
  if (std::erase_if(forgotten, is_listed) > 0) changes.emplace_back(store_forgotten(forgotten));
  return changes;
}

}  // namespace quoris::topology
