// Failure tolerance for NODES and CLUSTER PLAN: what one more failure stops, and what is lost.
//
// The cluster needs a majority of its voters, and each partition a majority of its replicas. A node
// that is down or suspect counts as failed. Pure.
#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "cluster/member/status.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::server {

inline constexpr std::string_view kNothingStops = "-";

[[nodiscard]] bool is_voter(const member::MemberDetails& details);
[[nodiscard]] bool is_in_service(const member::MemberStatus& status);

// Returns how many more nodes can fail now while every partition keeps a majority of live, in-sync
// replicas and the voters keep a majority. `details` has one entry per member of the view.
[[nodiscard]] size_t failures_tolerated(const member::ClusterView& view,
                                        const std::vector<member::MemberDetails>& details);

// Like failures_tolerated(), for the time when all pending topology changes are done: departing
// members are gone, and the others hold as many of the wanted replicas as they can.
[[nodiscard]] size_t failures_tolerated_then(const topology::ClusterMap& map);

// Counts the partitions that have a majority of their replicas on removed nodes.
[[nodiscard]] size_t partitions_lost(const topology::ClusterMap& map);

// Returns true if a majority of the partition's replicas are on nodes that are not down.
[[nodiscard]] bool has_majority(const topology::ClusterMap& map,
                                const topology::Partition& partition);

// Returns, for each member, what its failure would stop, or what is stopped if it has failed. A
// single-node cluster gets kNothingStops. `details` has one entry per member of the view.
[[nodiscard]] std::vector<std::string_view> effects_of_failures(
    const member::ClusterView& view, const std::vector<member::MemberDetails>& details);

}  // namespace quoris::server
