// LocalReads: decides whether a read may run on this node's own replica, and stay linearizable.
//
// A read needs a *barrier*: a map check that was sent after the read arrived, and that the primary
// and a majority have answered. The primary's answer follows all its earlier changes in the same
// pipe, so the replica has every write that was acknowledged before the read arrived. The reply
// must show nothing that can be lost. So either the replica is stable (Partition::is_stable()), or
// the keys have not changed since a committed position, or the reply waits for the commit.
//
// This class also does the primary's part: it tells the nodes that read what it has logged, and
// lets a read that ran in place wait only for the changes that it shows.
//
// It sends this node's map checks too. With one partition, they go only to the peers whose answers
// are needed, and the others are *spared*. That choice affects only the time of a read.
// Source: ReadIndex, in Ongaro's dissertation on Raft, 6.4. docs/internals/reads.md, "Local reads".
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <span>
#include <string_view>
#include <vector>

#include "cluster/data/access_sync.h"
#include "cluster/data/coordinator/connection_order.h"
#include "cluster/member/contract/local_read.h"

namespace quoris::data {

using member::LocalRead;
using member::ReadBarrier;
using member::ReadDecision;
using member::ReadRole;

// member::Requests describes the methods that the server calls.
class LocalReads {
 public:
  LocalReads(Context& context, const Partitions& partitions, ConnectionOrder& order,
             const Coordinator& coordinator, AccessSync& access_sync)
      : context_(context),
        partitions_(partitions),
        order_(order),
        coordinator_(coordinator),
        access_sync_(access_sync),
        summaries_(context.partitions()),
        commits_(summaries_.size()) {}

  // --- the server
  [[nodiscard]] ReadRole role(PartitionIndex index) const { return summaries_[raw(index)].role; }

  void prefetch(PartitionIndex index) const {
    if (!summaries_[raw(index)].is_readable) partitions_[raw(index)]->prefetch(0, NodeNumber{0});
  }

  // Returns true if the last read has found the replica readable, and nothing has happened since.
  [[nodiscard]] bool is_known_readable(PartitionIndex index) const {
    return summaries_[raw(index)].is_readable && !context_.touched().contains(index);
  }

  [[nodiscard]] ReadBarrier open_barrier();
  [[nodiscard]] ReadDecision check(const LocalRead& read, const ReadBarrier* barrier);
  [[nodiscard]] member::HeldRead hold(PartitionIndex index) const;
  [[nodiscard]] ReadDecision check(const member::HeldRead& read);
  [[nodiscard]] uint64_t awaited_by(PartitionIndex index, std::span<const std::string_view> keys);
  [[nodiscard]] bool is_pending(PartitionIndex index, uint64_t round) const;

  [[nodiscard]] uint64_t events() const { return events_; }

  // --- map checks
  // Called at the end of each turn.
  void send_map_check(uint64_t now_us);

  // Makes the next map check spare no peer.
  void ask_all_next() { asks_all_next_ = true; }

  // Returns the time at which send_map_check() will ask the spared peers, or 0.
  [[nodiscard]] uint64_t spared_until_us() const { return spared_until_us_; }

  // --- events
  void on_map();

  // Called when a partition's state may have changed. While it is in Context::touched(), the call
  // may wait until the end of the turn.
  void note_changed(PartitionIndex index);
  void note_all_changed();

  void on_confirmation(NodeNumber node, uint64_t round);
  // Called before this node answers a map check of `node`.
  void on_map_check(NodeNumber node);
  void on_restart(NodeNumber node);
  void tick();

 private:
  // Stands for the round of a barrier that is not open yet.
  static constexpr uint64_t kNextRound = UINT64_MAX;

  // The map checks that this node has sent to a peer.
  struct Checks {
    uint64_t asked = 0;  // the last round that was sent
    uint64_t timed = 0;  // an unanswered round whose time is being taken, or 0
    uint64_t timed_since_us = 0;
    uint64_t round_trip_us = 0;
    uint64_t usual_us = 0;  // a moving average of the round trip
    bool is_late = false;   // `timed`, or the round before it, has exceeded `wait_limit_us_`
  };

  // What a read needs to know of a partition. Unlike the partitions, these stay in the cache.
  struct Summary {
    ReadRole role = ReadRole::none;
    bool is_readable = false;  // is_readable() was true, and the partition has not changed since
    // The answer of either node confirms a barrier. A replica has only the first, its primary.
    std::array<NodeNumber, 2> confirmers = {};
  };

  // A replica's change count, and the mark of RecentChanges at the same moment.
  struct Checkpoint {
    uint64_t count = 0;
    uint64_t mark = 0;
  };

  struct Commits {
    Checkpoint committed;  // it is on a quorum
    Checkpoint next;
    uint64_t uncertain_writes = 0;  // at a primary, both checkpoints follow these writes
  };

  void find_replica_peers();
  // Reduces `asked_` to the peers whose answers suffice, and that should come soonest.
  void spare_peers(uint64_t now_us);
  void ask_spared_peers();
  void time_spared_peers();
  void advance_commits(PartitionIndex index);
  // Returns true if the read's keys have not changed since a committed position.
  [[nodiscard]] bool are_keys_committed(const LocalRead& read);
  void report_reply(PartitionIndex index, uint64_t count) const;
  // Returns true if the replica is stable and may be read. It reads only the summary, if it can.
  [[nodiscard]] bool is_readable(PartitionIndex index);
  // Returns true if the replica may be read once it is stable.
  [[nodiscard]] bool may_become_readable(PartitionIndex index) const;
  // Returns false if a busy node or the connection's earlier work rule the read out.
  [[nodiscard]] bool is_possible(const LocalRead& read);
  [[nodiscard]] bool may_miss_own_write(const LocalRead& read);
  [[nodiscard]] ReadDecision barrier_state(PartitionIndex index, uint64_t round) const;
  [[nodiscard]] bool has_confirmed(NodeNumber node, uint64_t round) const;
  // Returns true if the node can be expected to answer the round soon.
  [[nodiscard]] bool will_confirm(NodeNumber node, uint64_t round) const;

  Context& context_;
  const Partitions& partitions_;
  ConnectionOrder& order_;
  const Coordinator& coordinator_;
  AccessSync& access_sync_;
  std::vector<Summary> summaries_;
  std::vector<Commits> commits_;           // by partition; kept up while RecentChanges watches
  std::vector<NodeNumber> replica_peers_;  // those that share a partition with this node, sorted
  std::vector<NodeNumber> asked_;          // the recipients of the last round
  bool has_spared_ = false;                // the last round has left out a linked peer
  bool asks_all_next_ = false;
  uint64_t spared_until_us_ = 0;
  std::map<NodeNumber, Checks> checks_;
  uint64_t last_sent_round_ = 0;
  uint64_t wait_limit_us_ = UINT64_MAX;  // set by tick()
  uint64_t confirmed_by_all_ = 0;        // a round that all of `replica_peers_` have answered
  uint64_t events_ = 0;
  bool has_held_reads_ = false;
  std::vector<NodeNumber> recent_readers_;  // those that have sent a map check in this period
  uint64_t period_began_us_ = 0;
};

}  // namespace quoris::data
