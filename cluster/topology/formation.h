// Formation: the time from the founding of a cluster until it first serves data.
//
// The founder puts the marker `forming` among the map's settings, and the leader removes it once
// (control/bootstrap/forming.h). Nothing sets it again, so a cluster that has formed never blocks
// this way. Pure.
#pragma once

#include <cstddef>
#include <vector>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// The marker, for the settings of a new cluster.
[[nodiscard]] Setting forming_marker();
[[nodiscard]] SetSetting end_forming();

[[nodiscard]] bool is_forming(const ClusterMap& map);

// Returns bootstrap-expect, and 1 if it is not set.
[[nodiscard]] size_t expected_members(const ClusterMap& map);

// True while a cluster without bootstrap-expect has never had a second member.
[[nodiscard]] bool is_lone_founding(const ClusterMap& map);

// Returns the members that have yet to receive a replica, by a move that is under way or planned.
// While moves are paused, only the planned moves that restore redundancy count. Sorted. Makes a
// plan, so it is too slow for a request path.
[[nodiscard]] std::vector<NodeNumber> members_awaiting_replicas(const ClusterMap& map);

// True if at least `count` members are up and await no replica, and every partition has as many
// replicas as `count` members can hold.
[[nodiscard]] bool do_members_hold_replicas(const ClusterMap& map, size_t count);

}  // namespace quoris::topology
