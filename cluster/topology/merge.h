// Merge: how a cluster whose members keep keys of their own becomes one that keeps its data
// together.
//
// The setting `data` of the map leads through it: without it each member answers from its own keys;
// `merging`: each hands them over to the primaries, and says in the map when it is through;
// `shared`: all are, or were given up (CLUSTER REMOVE). A node that ran alone and founds a cluster
// begins with `merging`. What members say are settings, too, which builds without a merge apply as
// all others. They go when they have served.
// Pure.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// The member has nothing left of its own, and what others gave it is safe.
[[nodiscard]] SetSetting handed_over(NodeNumber member);

// The map says so of the member.
[[nodiscard]] bool has_handed_over(const ClusterMap& map, NodeNumber member);

// Members for which a merge waits.
[[nodiscard]] std::vector<NodeNumber> awaited_members(const ClusterMap& map);

struct MergeStep {
  std::vector<MapChange> changes;     // to be proposed
  std::vector<NodeNumber> awaited{};  // if there are none: the members that hinder the next step
};

// What the leader has to do. `can_merge`: the member is there, and has been connected.
[[nodiscard]] MergeStep next_merge_step(const ClusterMap& map,
                                        const std::function<bool(const Member&)>& can_merge);

}  // namespace quoris::topology
