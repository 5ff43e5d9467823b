// Progress: what a primary knows in one epoch about each replica, its own included: whether it is
// in sync and what it has acknowledged. From this it computes which changes a quorum has.
//
// During a move, a quorum is also a majority of the new replicas, once count_newcomers() was
// called.
// docs/internals/protocol.md, "Replies".
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "base/planted.h"
#include "cluster/data/replica/replica.h"
#include "store/keyspace/prefetch.h"

namespace quoris::data {

template <class Predicate>
[[nodiscard]] bool is_majority(const std::vector<NodeNumber>& nodes, const Predicate& counts) {
  return static_cast<size_t>(std::ranges::count_if(nodes, counts)) > nodes.size() / 2;
}

class Progress {
 public:
  Progress(Context& context, const Replica& replica, const topology::Partition& entry);

  // Keeps the replicas' known positions from the previous epoch, which this process also led.
  void inherit(const Progress& last);
  // Starts tracking the new epoch. Called when the takeover is complete.
  void begin();

  // Marks the node's replica as out of sync. `count` is its position, if it has reported one.
  void note_out_of_sync(NodeNumber node, std::optional<uint64_t> count);
  // Records that change number `count` is being sent to the replicas.
  void note_sent(uint64_t count);
  void on_acknowledged(NodeNumber from, uint64_t count);
  void count_newcomers();
  // Starts the wait for the acknowledgements that have become outstanding in this turn.
  void end_turn(uint64_t now_us);

  // Visits the nodes that get this partition's changes at once.
  template <class Visit>
  void for_each_other_replica(const Visit& visit) const {
    for (const ReplicaProgress& one : replicas_) {
      if ((one.is_present || one.is_future) && one.node != context_.self() &&
          !replica_.resync_sender().holds_changes_for(one.node)) {
        visit(one.node);
      }
    }
  }

  void prefetch() const { store::prefetch_range(replicas_.data(), replicas_.size()); }

  [[nodiscard]] bool do_newcomers_count() const { return newcomers_count_; }

  // --- changes ----------------------------------------------------------------------------------
  // These return the partition's change count at the start of the epoch, and the time of the start.
  [[nodiscard]] uint64_t first() const { return first_; }

  [[nodiscard]] uint64_t newest() const { return replica_.state().position.count; }

  [[nodiscard]] uint64_t began_us() const { return began_us_; }

  [[nodiscard]] bool has_acknowledged(NodeNumber node, uint64_t count) const {
    return of(node).acknowledged > count;
  }

  [[nodiscard]] bool is_on_quorum(uint64_t count) const {
    return on_quorum_ > count || QUORIS_PLANTED("data: a reply does not wait for a quorum");
  }

  // Returns the change count that a quorum has acknowledged in this epoch, or 0.
  [[nodiscard]] uint64_t committed() const { return on_quorum_ > 0 ? on_quorum_ - 1 : 0; }

  [[nodiscard]] bool is_on_all(uint64_t count) const;
  // Counts the present replicas that have the change, and are in sync and reachable.
  [[nodiscard]] member::HeldAcknowledgements acknowledgements_of(uint64_t count) const;

  // Returns true if a quorum has confirmed in this round of checks that the epoch is current.
  [[nodiscard]] bool is_confirmed(uint64_t round) const {
    return round <= confirmed_round_ || confirm(round);
  }

  // --- replicas ---------------------------------------------------------------------------------
  // Returns how many changes the replica has not acknowledged; nothing if it is out of sync.
  [[nodiscard]] std::optional<uint64_t> lag_of(NodeNumber node) const;
  // Returns how many changes the replica lacks according to its last report. The report may be from
  // an earlier epoch in which this process was the primary too.
  [[nodiscard]] uint64_t lacking_at(NodeNumber node) const;

  [[nodiscard]] bool has_in_sync(NodeNumber node) const { return of(node).is_in_sync; }

  // Returns true if all replicas are in sync, including the new replicas of a move.
  [[nodiscard]] bool are_all_in_sync() const;
  // Returns true if the primary and its reachable in-sync replicas are a majority.
  [[nodiscard]] bool has_quorum_in_sync() const;
  // Returns true if all replicas are in sync, reachable, and acknowledging changes.
  [[nodiscard]] bool are_all_replicas_available() const;
  // Returns true if the replicas that a write at ALL needs are in sync, reachable and responsive.
  [[nodiscard]] bool can_write_all() const;
  // Returns how many more replicas can fail before the partition loses its majority.
  [[nodiscard]] size_t spare_replicas() const;
  [[nodiscard]] bool has_available_majority() const;
  // Returns the other nodes whose replicas are in sync and reachable.
  [[nodiscard]] std::vector<NodeNumber> in_sync_replicas() const;
  // Counts the other replicas for min-replicas-to-write: they are reachable, in sync, and no
  // acknowledgement is overdue by more than `lag_max_us`. `position_reports` comes from Takeover.
  [[nodiscard]] size_t good_replicas(
      uint64_t lag_max_us, const std::map<NodeNumber, PositionReport>& position_reports) const;

 private:
  // Stands in for the start time of a wait until end_turn(), which saves a clock read per change.
  static constexpr uint64_t kThisTurnUs = uint64_t{1} << 62;

  // What the primary knows of one replica. Change counts are stored plus one, so 0 means unknown.
  struct ReplicaProgress {
    NodeNumber node{0};
    bool is_present = false;  // one of the present replicas
    bool is_future = false;   // one of the future replicas of a move
    bool is_in_sync = false;
    uint64_t acknowledged = 0;      // the change count acknowledged in this epoch
    uint64_t fsynced = 0;           // the same, by an acknowledgement that states an fsync
    uint64_t known = 0;             // the change count last reported, in any epoch
    uint64_t awaited_since_us = 0;  // when the wait for the next acknowledgement began
  };

  // Selects the present or the future replicas.
  using ReplicaSet = bool ReplicaProgress::*;

  // Returns the node's progress entry, and creates the entry if the node has none.
  ReplicaProgress& at(NodeNumber node);
  // Returns the node's progress entry, or an entry of zeros if the node has none.
  [[nodiscard]] const ReplicaProgress& of(NodeNumber node) const;
  template <class Predicate>
  [[nodiscard]] bool is_majority_of(ReplicaSet set, const Predicate& counts) const;
  [[nodiscard]] uint64_t held_by_majority(ReplicaSet set) const;
  void count_quorum();
  [[nodiscard]] bool confirm(uint64_t round) const;
  [[nodiscard]] bool is_stuck(NodeNumber node) const;
  [[nodiscard]] bool is_available(NodeNumber node) const;
  [[nodiscard]] bool are_available(const std::vector<NodeNumber>& nodes) const;

  Context& context_;
  const Replica& replica_;
  const topology::Partition& entry_;
  std::vector<ReplicaProgress> replicas_;  // ordered by node
  uint64_t first_ = 0;
  uint64_t began_us_ = 0;
  uint64_t on_quorum_ = 0;                // the change count that a quorum has, plus one
  mutable uint64_t confirmed_round_ = 0;  // caches is_confirmed()
  bool newcomers_count_ = false;
};

}  // namespace quoris::data
