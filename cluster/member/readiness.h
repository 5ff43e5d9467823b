// Readiness: whether this node holds the replicas that it should hold, in sync.
//
// Rolling updates stop the next node when this one is ready, and load balancers drop a node that is
// not. So a starting node is ready only once it has all its replicas. A ready node stays ready
// through short gaps (an epoch change, an election) and while rebalancing brings it more replicas,
// because these affect all nodes at once. It is not ready while no partition has a majority.
// Time comes in as an argument.
#pragma once

#include <cstdint>
#include <vector>

#include "base/ids.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {
class Replicator;
}

namespace quoris::member {

class Readiness {
 public:
  // Called several times a second while the node has a lease. `replicator` must have applied `map`.
  // A partition that is in order now keeps the node ready until `grace_until_us`.
  void update(const topology::ClusterMap& map, NodeNumber self, const data::Replicator& replicator,
              uint64_t grace_until_us);

  [[nodiscard]] bool is_ready(uint64_t now_us) const {
    return has_received_replicas_ && now_us < ready_until_us_;
  }

 private:
  bool has_received_replicas_ = false;  // stays true once no move to this node is pending
  LogIndex planned_{0};  // the last map version that was checked for moves to this node
  std::vector<uint64_t> good_until_us_;  // when each partition's grace period ends
  uint64_t ready_until_us_ = 0;          // the minimum of good_until_us_
};

}  // namespace quoris::member
