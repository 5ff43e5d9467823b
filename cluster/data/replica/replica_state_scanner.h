// ReplicaStateScanner: recovers each replica's state and commit position while the log is read.
//
// A state record is written when a replica gets in sync or an epoch begins, not with each change.
// So a replica's count is that of its last record, plus one for each later log batch that touches
// the partition. A batch that contains the partition's record is not counted again.
// REQUIRES: on_batch() gets each batch once and in order, starting at a record of every partition,
// even the batches that a snapshot includes.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "cluster/data/replica/replica_state.h"
#include "store/mutation.h"

namespace quoris::data {

class ReplicaStateScanner {
 public:
  explicit ReplicaStateScanner(uint16_t capacity)
      : replica_states_(capacity), committed_(capacity) {}

  void on_batch(std::span<const store::Mutation> batch);

  [[nodiscard]] const std::vector<ReplicaState>& replica_states() const { return replica_states_; }

  [[nodiscard]] const std::vector<Position>& committed() const { return committed_; }

  // Returns true if the log held at least one state record.
  [[nodiscard]] bool has_states() const { return has_states_; }

 private:
  void on_commit_record(std::string_view key);

  std::vector<ReplicaState> replica_states_;
  std::vector<Position> committed_;
  bool has_states_ = false;
};

}  // namespace quoris::data
