// ReplicaStateScanner: where the copies stand that a log has, found while it is read.
//
// A mark is written when a copy comes into line or an epoch begins, not with each change. So the
// count of a copy is that of its last mark, and one more for each later batch that touches the
// partition. A batch with marks says itself what it comes to.
// REQUIRES: each batch once, in order, also those whose changes a snapshot includes, from a mark of
// each partition on.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "cluster/data/replica_state.h"
#include "store/mutation.h"

namespace quoris::data {

class ReplicaStateScanner {
 public:
  explicit ReplicaStateScanner(uint16_t partitions) : replica_states_(partitions) {}

  void on_batch(std::span<const store::Mutation> batch);

  [[nodiscard]] const std::vector<ReplicaState>& replica_states() const { return replica_states_; }

  // The log held one at least.
  [[nodiscard]] bool has_states() const { return has_states_; }

 private:
  std::vector<ReplicaState> replica_states_;
  bool has_states_ = false;
};

}  // namespace quoris::data
