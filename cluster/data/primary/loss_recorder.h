// LossRecorder: enters the possible losses of this node's takeovers in the cluster map.
//
// A waiting takeover asks again in each tick, and one proposal covers many takeovers.
#pragma once

#include <cstdint>

#include "cluster/data/replicator_parts.h"
#include "cluster/topology/losses.h"

namespace quoris::data {

class LossRecorder {
 public:
  LossRecorder(const ReplicatorParts& parts, const topology::ClusterMap& map)
      : parts_(parts), map_(map) {}

  // Returns true if the takeover may continue: the map has the loss, or can't record any.
  [[nodiscard]] bool record(PartitionIndex partition, const topology::PartitionLoss& loss);

  void tick();

 private:
  const ReplicatorParts& parts_;
  const topology::ClusterMap& map_;
  topology::NewLosses pending_;
  topology::ReplaceSetting proposed_;
  uint64_t retry_us_ = 0;  // when to propose again, unless the record changes sooner
};

}  // namespace quoris::data
