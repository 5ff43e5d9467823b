// NumberFence: confirms that this member has forgotten the former holders of retired node numbers.
//
// docs/internals/protocol.md, "Node numbers".
#pragma once

#include <utility>

#include "cluster/control/context.h"
#include "cluster/control/proposal_result.h"

namespace quoris::control {

class NumberFence {
 public:
  NumberFence(const Context& context, ProposeChange propose)
      : context_(context), propose_(std::move(propose)) {}

  // Called periodically, but not during a long command, which keeps the data path from seeing the
  // map. `snapshot` is the index of Raft's newest snapshot.
  void run(LogIndex snapshot, bool is_raft_durable);

  // Raft must take a snapshot at this index or later.
  [[nodiscard]] LogIndex needed_snapshot() const { return retired_at_; }

 private:
  const Context& context_;
  ProposeChange propose_;
  LogIndex retired_at_{0};  // of the last retirement that has awaited this member
  uint64_t waited_us_ = 0;
  uint64_t ran_us_ = 0;
  bool is_confirming_ = false;
};

}  // namespace quoris::control
