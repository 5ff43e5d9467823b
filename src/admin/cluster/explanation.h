// The reply of EXPLAIN: where a key belongs, and the state of each of its replicas.
//
// The reply is built from the replicas' reports, and also lists replicas that did not answer. Lag
// is the difference in the partition's change count between reports requested together. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/fields.h"
#include "cluster/member/contract/stats.h"
#include "cluster/topology/cluster_map.h"
#include "resp/reply_writer.h"

namespace quoris::server {

// A node's report on its replica of a key. It is sent between nodes.
struct ReplicaReport {
  NodeNumber node{0};
  Epoch epoch{0};           // the partition's epoch in that node's map
  bool is_serving = false;  // the node runs commands on the key
  bool is_in_sync = false;  // the replica is in sync in that epoch
  member::Position position;
  uint64_t version = 0;  // the key's store::Version; 0 if the key is absent

  static constexpr FieldList<&ReplicaReport::node, &ReplicaReport::epoch,
                             &ReplicaReport::is_serving, &ReplicaReport::is_in_sync,
                             &ReplicaReport::position, &ReplicaReport::version>
      kFields{};
};

struct Explanation {
  Slot slot{0};
  PartitionIndex partition{0};
  topology::Partition entry;  // from the map of the node that runs EXPLAIN
  bool has_hint = false;      // that node holds a hint for the key
  std::vector<ReplicaReport> reports;
  std::string group{};  // empty: none. Before the split, the key group that the key will be in
};

// Returns the nodes that hold a replica or are about to get one, the primary first.
[[nodiscard]] std::vector<NodeNumber> holders_of(const topology::Partition& entry);

void write_explanation(resp::ReplyWriter& reply, const topology::ClusterMap& map,
                       const Explanation& explanation, int64_t now_ms);

}  // namespace quoris::server
