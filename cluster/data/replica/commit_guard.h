// CommitGuard: keeps a resync from discarding changes that this node knows to be committed.
//
// Primaries tell their replicas how many changes a quorum has, and all keep that in a commit mark.
// Only restored volumes can make a later primary lack those changes without a recorded loss.
// docs/internals/restores.md.
#pragma once

#include "cluster/data/context.h"
#include "persistence/commit_marks.h"

namespace quoris::data {

// Returns true if `own` has committed changes that `source` certainly lacks.
[[nodiscard]] bool lacks_committed(const ReplicaState& source, const ReplicaState& own,
                                   Position mark);

class CommitGuard {
 public:
  CommitGuard(Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions) {}

  // Called when the node gets its first lease.
  void open();
  void tick();
  // Returns false if the message is malformed.
  [[nodiscard]] bool on_positions(const CommitPositions& message);
  // Returns false, and reports the divergence, if the resync must not be installed.
  [[nodiscard]] bool admits(const InSync& message);

 private:
  void mark(const Acknowledged& committed);

  // What this node has last announced as a partition's primary.
  struct Announced {
    Position position{};
    std::vector<NodeNumber> receivers{};
  };

  Context& context_;
  const Partitions& partitions_;
  persistence::CommitMarks marks_;
  std::vector<Announced> announced_;  // by partition
  uint64_t ticks_ = 0;
  bool has_diverged_ = false;
};

}  // namespace quoris::data
