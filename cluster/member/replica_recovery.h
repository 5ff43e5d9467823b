// ReplicaRecovery: determines the state of this node's replicas at startup.
//
// It observes the log during recovery, which knows nothing about replicas. A replica that may lack
// changes it has acknowledged must not count as complete, or the next takeover would lose
// acknowledged writes. The opposite mistake only costs time, so any doubt counts as a loss.
// docs/internals/protocol.md, "Takeover", and storage.md, "What is stored".
#pragma once

#include <optional>
#include <vector>

#include "cluster/data/hints/tombstones.h"
#include "cluster/data/replica/replica_state_scanner.h"
#include "persistence/data_directory.h"
#include "persistence/recovery.h"

namespace quoris::member {

// The result of recovery, which is passed to data::Replicator::restore().
struct RecoveredReplicas {
  std::vector<data::ReplicaState> replica_states;
  std::vector<data::Position> committed = {};
  bool is_truncated = false;  // the end of the log may be lost
  bool is_forgotten = false;  // the node had data, but its state is unknown
  bool was_unlogged = false;  // the node applied changes without logging them
  std::optional<data::Tombstones> tombstones = std::nullopt;  // the tombstones read from the log
};

class ReplicaRecovery {
 public:
  ReplicaRecovery(uint16_t capacity, HashSecret secret, size_t tombstone_bytes_max)
      : capacity_(capacity), state_scanner_(capacity), tombstones_(capacity, secret) {
    tombstones_.set_memory_limit(tombstone_bytes_max);
  }

  // Makes recovery pass each log batch to this object, which must outlive the recovery.
  void watch(persistence::Recovery::Options& recovery, const store::Store& store);

  // Returns true if the log contains replica state records.
  [[nodiscard]] bool has_any() const { return state_scanner_.has_states(); }

  // Returns the recovered state. Call it once, after recovery. `directory` describes how the
  // previous process ended, and `boot` is the boot number of this one.
  [[nodiscard]] RecoveredReplicas take(const persistence::DataDirectory& directory,
                                       const persistence::Recovery::Report& report,
                                       BootNumber boot);

 private:
  uint16_t capacity_;
  data::ReplicaStateScanner state_scanner_;
  data::Tombstones tombstones_;
};

}  // namespace quoris::member
