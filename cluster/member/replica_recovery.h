// ReplicaRecovery: what a start finds of this node's copies in a cluster that keeps its data
// together.
//
// It reads the log along with recovery, which knows nothing of copies. A copy that may lack what it
// has acknowledged must not be taken for whole: answered writes would be lost at the next takeover.
// The other way round costs time only, so doubt counts as a loss.
// docs/protocol.md, "Takeover" and "What is kept".
#pragma once

#include <optional>
#include <vector>

#include "cluster/data/replica_state_scanner.h"
#include "cluster/data/tombstones.h"
#include "persistence/data_directory.h"
#include "persistence/recovery.h"

namespace quoris::member {

// For data::Replicator::restore().
struct RecoveredReplicas {
  std::vector<data::ReplicaState> replica_states;
  bool is_truncated = false;  // the end of the log may be lost
  bool is_forgotten = false;  // there was data, and nothing is known of it
  bool was_unlogged = false;  // changes came that no log has
  std::optional<data::Tombstones> tombstones = std::nullopt;  // as they stand in the log
};

class ReplicaRecovery {
 public:
  ReplicaRecovery(uint16_t partitions, HashSecret secret)
      : partitions_(partitions), state_scanner_(partitions), tombstones_(partitions, secret) {}

  // Has recovery show what it reads. Called before it begins; this outlives it.
  void watch(persistence::Recovery::Options& recovery);

  // The log knows of copies.
  [[nodiscard]] bool has_any() const { return state_scanner_.has_states(); }

  // Returns what was found. Called once, behind recovery. `directory` tells of the time before,
  // `boot` is the number of this life of the member.
  [[nodiscard]] RecoveredReplicas take(const persistence::DataDirectory& directory,
                                       const persistence::Recovery::Report& report,
                                       BootNumber boot);

 private:
  uint16_t partitions_;
  data::ReplicaStateScanner state_scanner_;
  data::Tombstones tombstones_;
};

}  // namespace quoris::member
