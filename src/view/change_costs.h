// What a change of membership costs: data that REMOVE would lose, memory that LEAVE would need.
//
// These are estimates for the operator, based on one node's view of the cluster. Safety does not
// depend on them (cluster/topology/departures.h). Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "cluster/member/status.h"
#include "cluster/topology/cluster_map.h"
#include "cluster/topology/planner.h"

namespace quoris::server {

// Returns topology::data_at_risk(). `details` has one entry per member, in map order.
[[nodiscard]] std::optional<std::string> removal_cost(
    const topology::ClusterMap& map, const std::vector<member::MemberDetails>& details,
    NodeNumber node);

// Returns the warnings of CLUSTER PLAN: departures that wait for the operator, nodes whose
// planned replicas would exceed their maxmemory, and racks or hosts that hold a majority.
[[nodiscard]] std::vector<std::string> plan_warnings(
    const topology::ClusterMap& map, const topology::Plan& plan,
    const std::vector<member::MemberDetails>& details);

}  // namespace quoris::server
