// Progress: what a primary knows in one epoch about each replica, its own included: whether it is
// in sync and what it has acknowledged. From that follows what a quorum has.
//
// During a move, a quorum is also a majority of the new replicas, once count_newcomers() was
// called.
// docs/protocol.md, "Replies".
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/data/replica.h"

namespace quoris::data {

template <class Predicate>
[[nodiscard]] bool is_majority(const std::vector<NodeNumber>& nodes, const Predicate& counts) {
  return static_cast<size_t>(std::ranges::count_if(nodes, counts)) > nodes.size() / 2;
}

class Progress {
 public:
  Progress(Context& context, const Replica& replica, const topology::Partition& entry)
      : context_(context), replica_(replica), entry_(entry) {}

  // `last`: the epoch before this one, which this process led too.
  void inherit(const Progress& last);
  // The takeover is complete.
  void begin();

  // The replica is out of sync. `count`: its position, if it has reported one.
  void note_out_of_sync(NodeNumber node, std::optional<uint64_t> count);
  // Change number `count` is being sent.
  void note_sent(uint64_t count);
  void on_acknowledged(NodeNumber from, uint64_t count);
  void count_newcomers();

  [[nodiscard]] bool do_newcomers_count() const { return newcomers_count_; }

  // --- changes ----------------------------------------------------------------------------------
  // The number of changes when the epoch began, and the time.
  [[nodiscard]] uint64_t first() const { return first_; }

  [[nodiscard]] uint64_t began_us() const { return began_us_; }

  [[nodiscard]] bool has_acknowledged(NodeNumber node, uint64_t count) const {
    return acknowledged_by(node) > count;
  }

  [[nodiscard]] bool is_on_quorum(uint64_t count) const;
  [[nodiscard]] bool is_on_all(uint64_t count) const;
  // A quorum has answered this round of ReadRounds.
  [[nodiscard]] bool is_confirmed(uint64_t round) const;

  // --- replicas ---------------------------------------------------------------------------------
  // Returns how many changes the replica has not acknowledged; nothing if it is out of sync.
  [[nodiscard]] std::optional<uint64_t> lag_of(NodeNumber node) const;
  // Returns the replica's lag by its last report, even from an earlier epoch that this process led.
  [[nodiscard]] uint64_t lacking_at(NodeNumber node) const;

  [[nodiscard]] bool has_in_sync(NodeNumber node) const { return lag_of(node).has_value(); }

  // All replicas are in sync, the new ones of a move too.
  [[nodiscard]] bool are_all_in_sync() const;
  // All replicas are in sync and reachable, and none has stopped acknowledging.
  [[nodiscard]] bool are_all_replicas_available() const;
  // The replicas that a write at ALL needs are in sync, reachable and acknowledging.
  [[nodiscard]] bool can_write_all() const;
  // Counts the replicas beyond a majority that are in sync and reachable.
  [[nodiscard]] size_t spare_replicas() const;
  // Returns the other nodes whose replicas are in sync and reachable.
  [[nodiscard]] std::vector<NodeNumber> in_sync_replicas() const;
  // Counts the other replicas for min-replicas-to-write: they are reachable, in sync, and no
  // acknowledgement is overdue by more than `lag_max_us`. `position_reports` comes from Takeover.
  [[nodiscard]] size_t good_replicas(
      uint64_t lag_max_us, const std::map<NodeNumber, PositionReport>& position_reports) const;

 private:
  struct ReplicaProgress {
    uint64_t acknowledged = 0;  // one more than the count, so that 0 means nothing in this epoch
    bool is_in_sync = false;
    std::optional<uint64_t> known;  // the count that it reported last, in any epoch
    uint64_t awaited_since_us = 0;  // since when its next acknowledgement is outstanding
  };

  [[nodiscard]] uint64_t acknowledged_by(NodeNumber node) const;
  [[nodiscard]] uint64_t held_by_majority(const std::vector<NodeNumber>& nodes) const;
  void count_quorum();
  [[nodiscard]] bool is_stuck(NodeNumber node) const;
  [[nodiscard]] bool is_available(NodeNumber node) const;
  [[nodiscard]] bool are_available(const std::vector<NodeNumber>& nodes) const;

  Context& context_;
  const Replica& replica_;
  const topology::Partition& entry_;
  std::map<NodeNumber, ReplicaProgress> replica_progress_;
  uint64_t first_ = 0;
  uint64_t began_us_ = 0;
  uint64_t on_quorum_ = 0;  // one more than the count, like ReplicaProgress::acknowledged
  bool newcomers_count_ = false;
};

}  // namespace quoris::data
