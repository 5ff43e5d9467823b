// RaftHistory: finds out whether this node's Raft log and its leader's have the same past.
//
// Raft stores its commit index up to a second late. A commit mark closes that gap without an fsync,
// so that a killed node still knows of every epoch in which it has acknowledged writes.
#pragma once

#include <optional>

#include "cluster/control/context.h"
#include "cluster/control/start_config.h"
#include "cluster/raft/raft.h"
#include "persistence/commit_mark.h"

namespace quoris::control {

class RaftHistory {
 public:
  // Tells Raft what the previous process knew to be committed.
  void open(const Context& context, raft::Raft& raft);
  // Called before committed entries are applied.
  void mark(const raft::Raft& raft);

  // Returns the quarantine that the node needs, if any.
  [[nodiscard]] static std::optional<StartMode> check(const raft::Raft& raft);

 private:
  persistence::CommitMark mark_;
};

}  // namespace quoris::control
