// Agreement: collects the replicas' answers to a read while the primary is silent.
//
// A read is answered without the primary if a majority of the replicas (and of the new ones, during
// a move) has the same version of the key. A replica answers only if it is in sync in the
// coordinator's epoch and has logged all of its changes. An acknowledged write is on a majority
// too, so at least one of the agreeing replicas has it. An absent key has no version, and several
// keys have many: in these cases the replicas must be at the same position.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "cluster/data/transport/messages.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

class Agreement {
 public:
  // Adds an answer. Returns the reply that a majority agrees on, or null if there is none yet.
  [[nodiscard]] const std::string* add(NodeNumber from, ReplicaReadReply answer,
                                       const topology::Partition& entry);

  // Returns the lowest position among the replicas whose answer matches that of `node`.
  // REQUIRES: `node` has answered.
  [[nodiscard]] Position position(NodeNumber node) const;

  void clear() { answers_.clear(); }

  // Returns true if two replicas had different values for one version. clear() doesn't reset it.
  [[nodiscard]] bool has_seen_difference() const { return has_seen_difference_; }

 private:
  std::map<NodeNumber, ReplicaReadReply> answers_;
  bool has_seen_difference_ = false;
};

}  // namespace quoris::data
