// Reports a policy weaker than `appendfsync always`, and what it may have cost a standalone node.
//
// A cache is exempt from both. A cluster records its losses in the map (loss_conditions.h).
#pragma once

#include <optional>
#include <string>

#include "persistence/log_position.h"

namespace quoris::server {

struct NodeView;

class FsyncPolicyWatch {
 public:
  // Keeps the data directory's record of the policy. REQUIRES: it is called before the first write
  // is acknowledged under a new policy.
  void record(NodeView& node);

  // Called `hz` times a second, and before a standalone node serves. Raises and logs the
  // conditions, and repeats a failed record.
  void tick(NodeView& node);

 private:
  // After a change to `always`, the log must be fsynced up to here before the record follows.
  std::optional<persistence::LogPosition> deferred_end_;
  std::string logged_policy_;
};

}  // namespace quoris::server
