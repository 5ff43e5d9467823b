#include "cluster/topology/formation.h"

#include <algorithm>
#include <set>

#include "base/planted.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/planner.h"
#include "cluster/topology/split_policy.h"

namespace quoris::topology {

namespace {

bool lacks_redundancy(const ClusterMap& map, const Partition& partition) {
  const auto is_alive = [&map](NodeNumber node) {
    return map.find(node)->state != MemberState::down;
  };
  return std::ranges::count_if(partition.replicas, is_alive) < map.replication_wanted;
}

}  // namespace

Setting forming_marker() { return first_setting(kFormingSetting, {}); }

SetSetting end_forming() { return set_flag(kFormingSetting, false); }

bool is_forming(const ClusterMap& map) { return map.has(kFormingSetting); }

size_t expected_members(const ClusterMap& map) {
  return std::max<size_t>(map.get(kBootstrapExpectSetting).value_or(0), 1);
}

bool is_lone_founding(const ClusterMap& map) {
  return is_forming(map) && map.get(kBootstrapExpectSetting).value_or(0) == 0 &&
         raw(map.next_number) <= 2;
}

std::vector<NodeNumber> members_awaiting_replicas(const ClusterMap& map) {
  std::set<NodeNumber> awaiting;
  const auto add_new = [&awaiting](const Partition& from, const std::vector<NodeNumber>& to) {
    for (const NodeNumber node : to) {
      if (!contains(from.replicas, node)) awaiting.insert(node);
    }
  };
  for (const Partition& partition : map.partitions) add_new(partition, partition.future);
  const bool is_paused = are_moves_paused(map);
  for (const PlaceStep& move : make_plan(map).moves) {
    const Partition& partition = *map.find(move.partition);
    if (!is_paused || lacks_redundancy(map, partition)) add_new(partition, move.replicas);
  }
  if (!is_paused && is_split_imminent(map)) {
    for (const Member& member : map.members) add_new(map.partitions.front(), {member.number});
  }
  for (const Member& member : map.members) {
    const NodeNumber node = member.number;
    if (is_closed(map, node) && !holds_replicas(map, node)) awaiting.insert(node);
  }
  return {awaiting.begin(), awaiting.end()};
}

bool do_members_hold_replicas(const ClusterMap& map, size_t count) {
  std::vector<NodeNumber> holders;
  for (const Member& member : map.members) {
    if (member.state == MemberState::up) holders.push_back(member.number);
  }
  if (holders.size() < count) return false;
  if (QUORIS_PLANTED("topology: bootstrap-expect counts members without replicas")) return true;
  const size_t replicas = std::min<size_t>(count, map.replication_wanted);
  const auto has_too_few = [replicas](const Partition& partition) {
    return partition.replicas.size() < replicas;
  };
  if (std::ranges::any_of(map.partitions, has_too_few)) return false;
  const std::vector<NodeNumber> awaiting = members_awaiting_replicas(map);
  std::erase_if(holders, [&awaiting](NodeNumber node) { return contains(awaiting, node); });
  return holders.size() >= count;
}

}  // namespace quoris::topology
