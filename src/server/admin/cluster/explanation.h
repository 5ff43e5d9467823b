// EXPLAIN's reply: where a key belongs, and what each copy of it has.
//
// Made of what the nodes that hold the copies have reported; those that said nothing are shown as
// well. Lag is counted in changes of the partition, between reports that were asked for together.
// Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "base/fields.h"
#include "cluster/member/contract/stats.h"
#include "cluster/topology/cluster_map.h"
#include "resp/reply_writer.h"

namespace quoris::server {

// What a node says of its copy of a key. Sent between nodes.
struct ReplicaReport {
  NodeNumber node{0};
  Epoch epoch{0};           // of the partition, as far as the node knows
  bool is_serving = false;  // the node runs commands on the key
  bool is_in_sync = false;  // in that epoch
  member::Position position;
  uint64_t version = 0;  // store::Version of the key; 0: there is none

  static constexpr FieldList<&ReplicaReport::node, &ReplicaReport::epoch,
                             &ReplicaReport::is_serving, &ReplicaReport::is_in_sync,
                             &ReplicaReport::position, &ReplicaReport::version>
      kFields{};
};

struct Explanation {
  Slot slot{0};
  PartitionIndex partition{0};
  topology::Partition entry;  // of the map of the node that was asked
  bool has_hint = false;      // that node has a write of the key for the primary
  std::vector<ReplicaReport> reports;
};

// All nodes that have a copy or are about to get one, the primary first.
[[nodiscard]] std::vector<NodeNumber> holders_of(const topology::Partition& entry);

void write_explanation(resp::ReplyWriter& reply, const topology::ClusterMap& map,
                       const Explanation& explanation, int64_t now_ms);

}  // namespace quoris::server
