// What a change of membership costs: the data that a removal puts at risk, and the memory that a
// plan needs.
//
// These are estimates from one node's view. Safety does not depend on them (departures.h). Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/planner.h"

namespace quoris::topology {

// Describes what is lost if `node` and the members already removed are given up, as a clause for a
// reply or the log. Returns nullopt if no acknowledged write is at risk. `damaged` is the sorted
// set of primaries whose takeovers wait for replicas that may have lost writes.
[[nodiscard]] std::optional<std::string> data_at_risk(const ClusterMap& map,
                                                      const std::vector<NodeNumber>& damaged,
                                                      NodeNumber node);

// The number of replicas on a member, now and after the plan is carried out.
struct ReplicaCounts {
  size_t now = 0;
  size_t planned = 0;
};

// Returns one entry per member, in map order.
[[nodiscard]] std::vector<ReplicaCounts> count_replicas(const ClusterMap& map, const Plan& plan);

// The average memory of a replica, since nodes report only their total. `memory` has one entry per
// member, which is empty if it is unknown.
[[nodiscard]] uint64_t bytes_per_replica(const std::vector<ReplicaCounts>& counts,
                                         const std::vector<std::optional<uint64_t>>& memory);

}  // namespace quoris::topology
