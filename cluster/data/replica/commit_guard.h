// CommitGuard: keeps a resync from discarding changes that this node knows to be committed.
//
// Primaries tell their replicas how many changes a quorum has, and all log that commit position.
// Only a restored volume or a disk that has lost fsynced writes can make a later primary lack those
// changes without a recorded loss.
// docs/internals/restores.md.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/data/context.h"

namespace quoris::data {

// Returns true if `own` has committed changes that `source` certainly lacks.
[[nodiscard]] bool lacks_committed(const ReplicaState& source, const ReplicaState& own,
                                   Position mark);

class CommitGuard {
 public:
  CommitGuard(Context& context, const Partitions& partitions)
      : context_(context),
        partitions_(partitions),
        committed_(context.capacity()),
        unlogged_(context.capacity()) {}

  // Takes the commit positions that ReplicaStateScanner has read, by partition.
  void restore(const std::vector<Position>& committed);
  // Puts all positions into the next commit record, for a recovery that starts there.
  void log_all();
  // Returns the key of the commit record (persistence/time_marks.h) that ends this turn, or an
  // empty string. A record waits briefly for a turn that logs something else, to share its fsync.
  [[nodiscard]] std::string take_record(bool is_turn_logged);

  void tick();
  // Returns false if the message is malformed.
  [[nodiscard]] bool on_positions(const CommitPositions& message);
  // Returns false, and reports the divergence, if the resync must not be installed.
  [[nodiscard]] bool admits(const InSync& message);

 private:
  void mark(PartitionIndex index, Position committed);

  // What this node has last announced as a partition's primary.
  struct Announced {
    Position position{};
    std::vector<NodeNumber> receivers{};
  };

  Context& context_;
  const Partitions& partitions_;
  std::vector<Position> committed_;  // by partition
  PartitionSet unlogged_;
  std::optional<uint64_t> record_due_tick_;  // set while `unlogged_` is not empty
  std::vector<Announced> announced_;         // by partition
  uint64_t ticks_ = 0;
  bool has_diverged_ = false;
};

}  // namespace quoris::data
