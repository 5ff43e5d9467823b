// Transfer: ends a primary's epoch gracefully, by handing the partition to another replica or by
// completing a move to new replicas.
//
// Before another node becomes the primary, new requests are paused until all open ones are
// answered, so that the new epoch interrupts none. A batch of transactions that holds locks gets
// time to vote, and before a handover also to end.
// docs/internals/rebalancing.md, "Moves".
#pragma once

#include <cstdint>

#include "cluster/data/primary/reply_gate.h"
#include "cluster/data/transactions/partition_locks.h"

namespace quoris::data {

class Transfer {
 public:
  Transfer(Context& context, PartitionIndex index, const topology::Partition& entry,
           Progress& progress, const ReplyGate& gate, const PartitionLocks& locks)
      : context_(context),
        index_(index),
        entry_(entry),
        progress_(progress),
        gate_(gate),
        locks_(locks),
        awaits_move_(entry.is_moving()) {}

  // Returns true while new requests are held back for the next epoch.
  [[nodiscard]] bool pauses_requests() const { return is_pausing_; }

  // Starts transferring the partition to `to`, if that node's replica is in sync.
  // ReplicatorParts::report_drained is called once all pending requests are answered.
  void hand_over(NodeNumber to);
  // Continues the transfer. Called when replies were sent or replicas have acknowledged changes.
  void advance();
  // Resumes requests if no new epoch has begun in time. Returns true if it has resumed them.
  [[nodiscard]] bool end_expired_pause();

 private:
  void pause();
  // Returns true if a new primary would abort a batch, and `until_us` has not passed.
  [[nodiscard]] bool awaits_vote(uint64_t until_us) const;
  void advance_move();
  void advance_handover();

  Context& context_;
  PartitionIndex index_;
  const topology::Partition& entry_;
  Progress& progress_;
  const ReplyGate& gate_;
  const PartitionLocks& locks_;
  uint64_t move_ready_us_ = 0;   // when the move could first have ended
  uint64_t pause_until_us_ = 0;  // when the pause ends; 0 if there was none in this epoch
  bool is_pausing_ = false;
  bool hands_over_ = false;
  bool awaits_move_;  // the partition is moving, and this primary has not reported the end
};

}  // namespace quoris::data
