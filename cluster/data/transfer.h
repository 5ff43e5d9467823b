// Transfer: ends a primary's epoch gracefully, by handing the partition to another replica or by
// completing a move to new replicas.
//
// Before another node becomes the primary, new requests are paused until all open ones are
// answered, so that the new epoch interrupts none.
// docs/protocol.md, "Moves".
#pragma once

#include <cstdint>

#include "cluster/data/reply_gate.h"

namespace quoris::data {

class Transfer {
 public:
  Transfer(Context& context, PartitionIndex index, const topology::Partition& entry,
           Progress& progress, const ReplyGate& gate)
      : context_(context), index_(index), entry_(entry), progress_(progress), gate_(gate) {}

  // New requests wait for the next epoch.
  [[nodiscard]] bool pauses_requests() const { return is_pausing_; }

  // Does nothing unless that node's replica is in sync. ReplicatorParts::report_drained follows.
  void hand_over(NodeNumber to);
  // Called when replies have left, or replicas have acknowledged.
  void advance();
  // Returns true if a pause has just ended because no new epoch came.
  [[nodiscard]] bool end_expired_pause();

 private:
  void pause();
  void advance_move();
  void advance_handover();

  Context& context_;
  PartitionIndex index_;
  const topology::Partition& entry_;
  Progress& progress_;
  const ReplyGate& gate_;
  uint64_t pause_until_us_ = 0;  // 0: there has been no pause in this epoch
  bool is_pausing_ = false;
  bool hands_over_ = false;
  bool is_move_reported_ = false;
};

}  // namespace quoris::data
