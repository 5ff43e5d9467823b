// SplitDriver: the leader's part in the split. It begins a split that is due, ends an attempt that
// makes no progress, and retries with backoff. The members' confirmations drive the phases between.
// Pure: time comes in as an argument.
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/topology/map_change.h"

namespace quoris::control {

class SplitDriver {
 public:
  // Returns the change to propose now. `are_members_ready`: a hold would probably succeed.
  [[nodiscard]] std::optional<topology::MapChange> decide(const topology::ClusterMap& map,
                                                          bool are_members_ready, uint64_t now_us);

 private:
  std::optional<LogIndex> phase_;  // SplitState::since at the last call
  uint64_t phase_began_us_ = 0;    // when this leader first saw that phase
};

}  // namespace quoris::control
