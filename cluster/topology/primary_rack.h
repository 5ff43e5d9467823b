// The setting `primary-rack`: the rack whose healthy members are preferred as primaries.
//
// It moves no replicas. A partition without a healthy replica in that rack has its primary
// elsewhere. Pure.
#pragma once

#include <vector>

#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

// Returns the members of that rack in ascending order, whatever their state.
[[nodiscard]] std::vector<NodeNumber> preferred_primaries(const ClusterMap& map);

}  // namespace quoris::topology
