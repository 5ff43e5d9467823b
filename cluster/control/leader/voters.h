// Chooses the Raft voters among the members, one promotion or demotion at a time.
//
//  - The voters are spread evenly over racks, and over the hosts of each rack.
//  - If the members allow it, no rack holds a majority of the voters; failing that, no host does.
//    The cluster uses fewer voters if that is what it takes.
//  - A cluster of one partition has the fewest voters that its replication factor allows. Within
//    the rules above, the nodes with a replica vote before the spares.
//  - A voter that has been away for long is replaced, unless its replacement would give a rack or
//    host the majority.
//  - A voter is demoted only if a majority of the remaining voters is responsive.
//
// Pure.
#pragma once

#include <optional>
#include <vector>

#include "cluster/raft/configuration.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::control {

// What the leader knows about a member, beyond the map.
struct VoterFitness {
  bool is_promotable = false;  // up, and its log is nearly complete
  bool is_responsive = false;  // it can be counted on to acknowledge the next entry
  bool is_long_away = false;   // down, or without a working disk, for long
};

// The most voters for so many members: both of two, else an odd number up to seven.
[[nodiscard]] size_t voters_wanted(size_t members);

// The number of voters for this map, given its racks, hosts and partitions.
[[nodiscard]] size_t voters_wanted(const topology::ClusterMap& map);

// `fitness` has one entry per member, in map order.
// REQUIRES: all voters and `leader` are members.
[[nodiscard]] std::optional<raft::Change> next_voter_change(
    const topology::ClusterMap& map, const raft::Configuration& configuration,
    const std::vector<VoterFitness>& fitness, NodeNumber leader);

// Returns true if the leader is a spare whose vote should go to a node with a replica. A leader
// cannot demote itself, so it has to transfer its role. Same requirements.
[[nodiscard]] bool is_leader_misplaced(const topology::ClusterMap& map,
                                       const raft::Configuration& configuration,
                                       const std::vector<VoterFitness>& fitness, NodeNumber leader);

}  // namespace quoris::control
