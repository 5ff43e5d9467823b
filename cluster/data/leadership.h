// Leadership: the primary of a partition for one epoch. It owns the parts that do the work, and
// moves them through the epoch's phases:
//
//   1. Takeover finds the best replica, and makes it this node's.
//   2. The epoch begins, and the other replicas resync. An earlier primary may still answer reads.
//   3. Requests are served: RequestQueue admits them, RequestRunner runs them, and ReplyGate holds
//      each reply until Progress shows enough acknowledgements.
//   4. Transfer may pause them, to end the epoch in good order.
//
// Invariant: all that is open at the end of the epoch is answered by end(), or carried over by
// inherit() if the next epoch has the same primary.
// docs/protocol.md, "Takeover".
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "cluster/data/request_queue.h"
#include "cluster/data/takeover.h"
#include "cluster/data/transfer.h"

namespace quoris::data {

class Leadership {
 public:
  // Until `wait_until_us` an earlier primary may answer reads by its lease.
  Leadership(Context& context, PartitionIndex index, Replica& replica, topology::Partition entry,
             uint64_t wait_until_us);

  // `last`: this process led the epoch just before this one. Call it before start().
  void inherit(Leadership& last);
  void start();
  // Ends all open requests. Called when a newer epoch is known.
  void end();

  // Requests are served.
  [[nodiscard]] bool is_active() const { return is_active_; }

  // Nothing is open, and tick() has nothing to do.
  [[nodiscard]] bool is_at_rest() const {
    return queue_.is_open() && queue_.is_idle() && gate_.empty() && read_repair_.is_idle() &&
           !entry_.is_moving();
  }

  // Requests are served, and all replicas are in sync.
  [[nodiscard]] bool is_complete() const { return is_active_ && progress_.are_all_in_sync(); }

  [[nodiscard]] size_t good_replicas(uint64_t lag_max_us) const {
    return progress_.good_replicas(lag_max_us, takeover_.position_reports());
  }

  [[nodiscard]] const Takeover& takeover() const { return takeover_; }

  [[nodiscard]] const Progress& progress() const { return progress_; }

  [[nodiscard]] const ReplyGate& gate() const { return gate_; }

  [[nodiscard]] RequestQueue& queue() { return queue_; }

  [[nodiscard]] RequestRunner& runner() { return runner_; }

  [[nodiscard]] ReadRepair& read_repair() { return read_repair_; }

  void on_position_report(NodeNumber from, const PositionReport& message);
  void on_acknowledged(NodeNumber from, uint64_t count);
  // This node's replica has been resynced from the one that the takeover chose.
  void on_fetched();
  // All earlier primaries have answered, or can't act any more.
  void on_predecessors_gone();
  void on_restart(NodeNumber node);
  void hand_over(NodeNumber to);

  void tick();
  // Sends the replies that may leave.
  void release();

  // --- anti-entropy -----------------------------------------------------------------------------
  // Sends the partition's digest to the replicas that are in sync. Returns their number.
  size_t start_anti_entropy();
  // Notes that a replica's scrub found other values than this node has.
  void on_contents(NodeNumber from, const ScrubHashes& held);

  // Returns a node that should lead instead, because a majority has its values and not this node's.
  [[nodiscard]] std::optional<NodeNumber> outvoted_by() const {
    return outvoted_by_ ? outvoted_by_ : read_repair_.outvoted_by();
  }

  // The leaves that differ, with the hashes of the majority. Null unless the scrub found them.
  [[nodiscard]] const ScrubHashes* contradicted() const {
    return outvoted_by_ ? &contradictions_.at(*outvoted_by_) : nullptr;
  }

 private:
  // Enters the next phases, as far as they are due.
  void advance();
  void resync(NodeNumber node, const PositionReport& position_report);

  Context& context_;
  PartitionIndex index_;
  Replica& replica_;
  topology::Partition entry_;
  uint64_t wait_until_us_;
  bool has_begun_ = false;
  bool is_active_ = false;
  Takeover takeover_{context_, index_, replica_, entry_};
  Progress progress_{context_, replica_, entry_};
  ReplyGate gate_{context_, index_, entry_, progress_};
  ReadRepair read_repair_{context_, index_, replica_, entry_, progress_};
  RequestRunner runner_{context_, index_, replica_, entry_, progress_, gate_, read_repair_};
  RequestQueue queue_{context_, progress_, gate_, runner_};
  Transfer transfer_{context_, index_, entry_, progress_, gate_};

  std::map<NodeNumber, ScrubHashes> contradictions_;  // the last one of each replica
  std::optional<NodeNumber> outvoted_by_;
};

}  // namespace quoris::data
