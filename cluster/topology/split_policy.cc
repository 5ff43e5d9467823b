#include "cluster/topology/split_policy.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/join_strings.h"
#include "base/planted.h"
#include "cluster/topology/declarations.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/features.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/key_groups.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/slots_ports.h"
#include "cluster/topology/split.h"

namespace quoris::topology {

namespace {

bool counts_for_split(const ClusterMap& map, const Member& member) {
  if (is_surplus(map, member.number) && supports(map, Feature::stored_surplus_marks)) return false;
  return member.state == MemberState::up ||
         (member.departs && QUORIS_PLANTED("split: a departing member counts as growth"));
}

// Returns the replacements whose replaced member has returned.
std::vector<Replacement> doubled_members(const ClusterMap& map) {
  std::vector<Replacement> doubled = split_state(map).replacements;
  std::erase_if(doubled, [&map](const Replacement& pair) {
    return !counts_for_split(map, *map.find(pair.replaced)) ||
           !counts_for_split(map, *map.find(pair.newcomer));
  });
  return doubled;
}

bool has_outgrown_partition(const ClusterMap& map) {
  size_t members = 0;
  for (const Member& member : map.members) {
    if (!counts_for_split(map, member)) continue;
    if (serves_slots(map, member)) return true;
    ++members;
  }
  return members > map.replication_wanted + doubled_members(map).size();
}

std::string member_obstacle(const ClusterMap& map, const Member& member) {
  if (member.departs && !is_vacated(map, member)) return member.name + " is being removed";
  if (member.state == MemberState::joining) return member.name + " is joining";
  if (!key_groups_of(map).empty()) {
    if (!supports(member, Feature::stored_key_groups))
      return member.name + " runs a release without key groups";
    if (serves_slots(map, member))
      return member.name + " has a slots port or the client mode slots, which key-groups excludes";
  }
  if (member.state == MemberState::up || QUORIS_PLANTED("split: a member may be down")) return {};
  return member.name + " is not up; start or remove it";
}

// Such a member stays listed for `forget-after`. The cluster is whole and settled meanwhile.
const Member* find_vacated_member(const ClusterMap& map) {
  const auto found = std::ranges::find_if(
      map.members, [&map](const Member& member) { return is_vacated(map, member); });
  return found == map.members.end() ? nullptr : &*found;
}

std::string why_unsplit(const ClusterMap& map) {
  const std::string veto =
      splits_automatically(map) ? declaration_against_split(map) : "auto-split is off";
  constexpr const char* kSpares = "; spares hold no data until CLUSTER SPLIT spreads it";
  if (has_outgrown_partition(map)) {
    const Member* const vacated = find_vacated_member(map);
    if (map.members.size() <= map.replication_wanted && !veto.empty()) {
      return veto + "; one primary serves all slots until CLUSTER SPLIT spreads them";
    }
    if (vacated == nullptr || !veto.empty()) return veto + kSpares;
    return fmt::format("the split waits until {0} is back or forgotten, or for CLUSTER REMOVE {0}",
                       vacated->name);
  }
  for (const Replacement& pair : split_state(map).replacements) {
    const Member& replaced = *map.find(pair.replaced);
    if (replaced.state != MemberState::down || replaced.departs) continue;
    const bool heals = healing_delay_us(map, kHealAfterSetting) > 0;
    if (heals || is_waiting_newcomer(map, pair.newcomer)) {
      return fmt::format("{} replaces {}, which is down", map.find(pair.newcomer)->name,
                         replaced.name);
    }
    return fmt::format("{} replaces {}, which is down; finish that with CLUSTER REMOVE {}",
                       map.find(pair.newcomer)->name, replaced.name, replaced.name);
  }
  for (const Member& member : map.members) {
    if (!can_take_data(member) || !is_surplus(map, member.number)) continue;
    return member.name + " returned after it was replaced; CLUSTER SPLIT spreads the data";
  }
  const std::vector<Replacement> doubled = doubled_members(map);
  if (doubled.empty() || map.members.size() <= map.replication_wanted) return {};
  if (!veto.empty()) return veto + kSpares;
  return fmt::format(
      "{} joined while {} was down, and counts as its replacement; remove one of them, or spread "
      "the data with CLUSTER SPLIT",
      map.find(doubled.front().newcomer)->name, map.find(doubled.front().replaced)->name);
}

bool wants_split(const ClusterMap& map) {
  return is_unsplit(map) && splits_automatically(map) && has_outgrown_partition(map);
}

std::string unconfirmed_names(const ClusterMap& map) {
  constexpr size_t kNamedMax = 3;
  const std::vector<NodeNumber> nodes = unconfirmed_members(map);
  if (nodes.size() > kNamedMax) return fmt::format("{} nodes", nodes.size());
  std::vector<std::string_view> names;
  names.reserve(nodes.size());
  for (const NodeNumber node : nodes) names.push_back(map.find(node)->name);
  return join_strings(names, ", ");
}

}  // namespace

bool splits_automatically(const ClusterMap& map) {
  return map.get(kAutoSplitSetting) == "yes" || QUORIS_PLANTED("split: auto-split is ignored");
}

bool forbids_automatic_split(const ClusterMap& map) { return map.get(kAutoSplitSetting) == "no"; }

bool is_split_due(const ClusterMap& map) {
  return wants_split(map) && declaration_against_split(map).empty() &&
         find_vacated_member(map) == nullptr;
}

std::string split_obstacle(const ClusterMap& map, bool is_automatic) {
  if (!is_growable(map)) return "the number of partitions was fixed when the cluster was created";
  if (is_split(map)) return "the cluster is already split";
  // Releases before 0.7.0 split without the setting, and their Raft logs must replay alike.
  if (is_automatic && (forbids_automatic_split(map) || !has_outgrown_partition(map))) {
    return "the split is no longer due";
  }
  // The split would make the full sync start again.
  if (follows_source(map) && map.has(kSourceLoadingSetting) &&
      !QUORIS_PLANTED("split: it runs during a full sync")) {
    return "a full sync from the REPLICAOF source is loading";
  }
  if (is_forming(map)) return "the cluster is still forming";
  if (map.is_merging()) return "the first node's keys are still being imported";
  for (const Member& member : map.members) {
    if (std::string obstacle = member_obstacle(map, member); !obstacle.empty()) return obstacle;
    // Each retry would pause all clients again. A node that is merely far away causes no timeout.
    if (is_automatic && is_degraded(map, member.number) && split_state(map).timeouts > 0) {
      return member.name + " is degraded, and an attempt has timed out; CLUSTER SPLIT tries anyway";
    }
  }
  if (is_automatic && are_moves_paused(map)) {
    return "rebalancing is paused; CLUSTER REBALANCE RESUME continues it";
  }
  const Partition& partition = map.partitions.front();
  const size_t replicas = std::min<size_t>(map.replication_wanted, map.members.size());
  if ((partition.is_moving() || partition.replicas.size() < replicas) &&
      !QUORIS_PLANTED("split: a moving partition is sealed")) {
    return "a node has yet to receive its replica";
  }
  return {};
}

bool is_split_imminent(const ClusterMap& map) {
  return is_unsplit(map) &&
         (is_splitting(map) || (is_split_due(map) && split_obstacle(map, true).empty()));
}

SplitStatus split_status(const ClusterMap& map) {
  if (!is_unsplit(map)) return {.state = is_split(map) ? "split" : "fixed"};
  const SplitState state = split_state(map);
  switch (state.phase) {
    case SplitPhase::preparing:
      return {"preparing", "the new tables are not ready on " + unconfirmed_names(map)};
    case SplitPhase::holding:
      return {"holding", "requests or hints are still open on " + unconfirmed_names(map)};
    case SplitPhase::sealed:
      return {"sealed", "a majority of the replicas has yet to sync its log"};
    case SplitPhase::none:
      break;
  }
  if (!is_split_due(map)) return {"unsplit", why_unsplit(map)};
  std::string detail = split_obstacle(map, true);
  if (!detail.empty()) return {"due", std::move(detail)};
  if (state.failures > 0) return {"due", "it will be retried; last time, " + state.failure};
  return {"due", "it begins when all nodes respond, have loaded their data, and can write to disk"};
}

std::vector<SplitEvent> split_events(const ClusterMap& before, const ClusterMap& after) {
  if (!is_unsplit(before)) return {};
  const uint32_t capacity = partition_capacity(after);
  if (is_split(after)) return {{fmt::format("the data is now split into {} partitions", capacity)}};
  const SplitState was = split_state(before);
  const SplitState is = split_state(after);
  const bool has_failed = is.failures != was.failures;
  std::vector<SplitEvent> events;
  if (has_failed) {
    events.push_back({fmt::format("the split was abandoned, because {}. The cluster goes on with "
                                  "one partition; CLUSTER PLAN shows whether it will try again",
                                  is.failure),
                      true});
  }
  if (is.phase == SplitPhase::none) {
    const SplitStatus status = split_status(after);
    if (status.detail.empty() || is_split_imminent(after) || status == split_status(before)) {
      return events;
    }
    events.push_back({(is_split_due(after) ? "a split is due, but must wait: "
                                           : "the data stays in one partition: ") +
                      status.detail});
  } else if (was.phase == SplitPhase::none || has_failed) {
    events.push_back({fmt::format("preparing to split the data into {} partitions ({})", capacity,
                                  is.is_automatic ? kAutoSplitSetting.name : "CLUSTER SPLIT")});
  } else if (is.holds_commands() && !was.holds_commands()) {
    events.push_back({"data commands are paused for the split"});
  }
  return events;
}

}  // namespace quoris::topology
