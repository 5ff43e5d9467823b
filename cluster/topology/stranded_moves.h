// Stranded moves: all replicas of a moving partition were given up.
//
// A move that waits for a removed member is normally cancelled. A stranded one cannot be, because a
// cancel needs a primary among the replicas. So it ends without the removed members, and the next
// plan replaces them. The loss of all that the replicas acknowledged has been accepted already.
// Pure.
#pragma once

#include <vector>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// The future replicas that must be in sync before the move ends.
[[nodiscard]] std::vector<NodeNumber> awaited_replicas(const ClusterMap& map,
                                                       const Partition& partition);

// Ends the stranded moves that no primary will report, because all future replicas were removed.
[[nodiscard]] std::vector<MapChange> end_stranded_moves(const ClusterMap& map);

}  // namespace quoris::topology
