// What a change of membership costs: data that REMOVE would lose, memory that LEAVE would need.
//
// These are estimates for the operator, by one node's view of the cluster. Safety does not depend
// on them (cluster/topology/departures.h). Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "cluster/member/status.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/planner.h"

namespace quoris::server {

// What is lost if `node` is given up, together with the members that are removed already; as a
// clause for a reply or the log. Nothing: no acknowledged write is at risk.
// `details`: one for each member of the map, in the same order.
[[nodiscard]] std::optional<std::string> removal_cost(
    const topology::ClusterMap& map, const std::vector<member::MemberDetails>& details,
    NodeNumber node);

// Counts the replicas of a member now, and when the plan is carried out.
struct ReplicaCounts {
  size_t now = 0;
  size_t planned = 0;
};

// One for each member of the map, in the same order.
[[nodiscard]] std::vector<ReplicaCounts> count_replicas(const topology::ClusterMap& map,
                                                        const topology::Plan& plan);

// The warnings of CLUSTER PLAN: departures that wait for the operator, and nodes whose planned
// replicas would exceed their maxmemory.
[[nodiscard]] std::vector<std::string> plan_warnings(
    const topology::ClusterMap& map, const topology::Plan& plan,
    const std::vector<member::MemberDetails>& details);

}  // namespace quoris::server
