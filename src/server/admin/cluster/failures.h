// What a cluster loses when one node more fails, and what it has lost already, for NODES.
//
// It needs a majority of its voters, and each partition one of its copies. Whoever is down or
// doesn't answer counts as gone. Pure.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "cluster/member/status.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::server {

inline constexpr std::string_view kNothingStops = "-";

// How many more nodes may fail right now: every partition keeps a majority of replicas that are up
// and in sync, and the voters keep theirs. `details`: one for each member of the view.
[[nodiscard]] size_t failures_tolerated(const member::ClusterView& view,
                                        const std::vector<member::MemberDetails>& details);

// The same when all that the map wishes for is done: who departs is gone, and the others hold as
// many copies as they can.
[[nodiscard]] size_t failures_tolerated_then(const topology::ClusterMap& map);

// Counts the partitions that have a majority of their copies on nodes that were removed.
[[nodiscard]] size_t partitions_lost(const topology::ClusterMap& map);

// True if a majority of the partition's copies is on nodes that are not down.
[[nodiscard]] bool has_majority(const topology::ClusterMap& map,
                                const topology::Partition& partition);

// By member, what its failure would stop now, or what waits for it if it is gone. Of a single one
// there is nothing to say. `details`: of the view's members, in their order.
[[nodiscard]] std::vector<std::string_view> effects_of_failures(
    const member::ClusterView& view, const std::vector<member::MemberDetails>& details);

}  // namespace quoris::server
