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

// Describes what is lost if `node` and the members already removed are given up, as a clause for a
// reply or the log. Returns nullopt if no acknowledged write is at risk. `details` has one entry
// per member, in map order.
[[nodiscard]] std::optional<std::string> removal_cost(
    const topology::ClusterMap& map, const std::vector<member::MemberDetails>& details,
    NodeNumber node);

// The number of replicas on a member, now and after the plan is carried out.
struct ReplicaCounts {
  size_t now = 0;
  size_t planned = 0;
};

// Returns one entry per member, in map order.
[[nodiscard]] std::vector<ReplicaCounts> count_replicas(const topology::ClusterMap& map,
                                                        const topology::Plan& plan);

// Returns the warnings of CLUSTER PLAN: departures that wait for the operator, nodes whose
// planned replicas would exceed their maxmemory, and racks or hosts that hold a majority.
[[nodiscard]] std::vector<std::string> plan_warnings(
    const topology::ClusterMap& map, const topology::Plan& plan,
    const std::vector<member::MemberDetails>& details);

}  // namespace quoris::server
