#include "cluster/topology/closed_members.h"

#include <algorithm>
#include <optional>

#include "base/planted.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"

namespace quoris::topology {

std::string_view closed_for(const ClusterMap& map, NodeNumber node) {
  return map.get(kClosedNode.of(node)).value_or("");
}

bool is_closed(const ClusterMap& map, NodeNumber node) { return !closed_for(map, node).empty(); }

SetSetting mark_closed(NodeNumber node, std::string_view resource) {
  return set_key(kClosedNode.of(node), resource.empty() ? std::nullopt : std::optional(resource));
}

bool must_move(const ClusterMap& map, const Partition& partition) {
  const auto removed = std::ranges::count_if(
      partition.replicas, [&map](NodeNumber node) { return is_removed(map, *map.find(node)); });
  return 2 * static_cast<size_t>(removed) >= partition.replicas.size() &&
         !QUORIS_PLANTED("healing: a partition without a majority waits for room");
}

bool is_marked_unfit(const ClusterMap& map, NodeNumber node) {
  return map.has(kUnfitNode.of(node));
}

SetSetting mark_unfit(NodeNumber node, bool is_unfit) {
  return set_flag(kUnfitNode.of(node), is_unfit);
}

bool is_excluded(const ClusterMap& map, NodeNumber node) {
  if (!is_marked_unfit(map, node)) return false;
  const auto others = std::ranges::count_if(map.members, [&map](const Member& member) {
    return !member.departs && member.state != MemberState::joining &&
           !is_marked_unfit(map, member.number);
  });
  return others >= map.replication_wanted ||
         QUORIS_PLANTED("healing: an unfit member is excluded although it is needed");
}

bool is_balancing_deferred(const ClusterMap& map) {
  return has_deferral_mark(map) && has_displaced_replicas(map);
}

bool has_deferral_mark(const ClusterMap& map) { return map.has(kDeferralSetting); }

SetSetting mark_deferral(bool defers) { return set_flag(kDeferralSetting, defers); }

}  // namespace quoris::topology
