// Agreement: what the copies of a partition say of one key, while the primary is silent.
//
// A read is answered without the primary if a majority of the replicas (and of the newcomers, while
// the partition moves) holds the same version of the key. Each is asked in the epoch that the
// asking node knows, and answers only if it is in line there and the log has all of its copy. Since
// an answered write is on a majority too, one of them would have it. Of a key that is not there no
// version is left to compare, and of several keys there are many: the copies must stand at the same
// place then.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "cluster/data/messages.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

class Agreement {
 public:
  // What the replicas agree on with this answer; null: nothing yet.
  [[nodiscard]] const std::string* add(NodeNumber from, ReplicaReadReply answer,
                                       const topology::Partition& entry);

  // The lowest position among the replicas that agree with `node`. REQUIRES: it has answered.
  [[nodiscard]] Position position(NodeNumber node) const;

  void clear() { answers_.clear(); }

 private:
  std::map<NodeNumber, ReplicaReadReply> answers_;
};

}  // namespace quoris::data
