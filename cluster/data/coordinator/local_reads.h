// LocalReads: decides whether a read may run on this node's own replica, and stay linearizable.
//
// A read needs a *barrier*: a map check that was sent after the read arrived, and that the primary
// and a majority have answered. The primary's answer follows all its earlier changes in the same
// pipe, so the replica has every write that was acknowledged before the read arrived. The replica
// must also be stable (Partition::is_stable()), so that the read shows nothing that can be lost.
//
// This class also does the primary's part: it tells the nodes that read what it has logged.
// Source: ReadIndex, in Ongaro's dissertation on Raft, 6.4. docs/protocol.md, "Local reads".
#pragma once

#include <cstdint>
#include <map>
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
        roles_(context.partitions(), ReadRole::none) {}

  // --- the server
  [[nodiscard]] ReadRole role(PartitionIndex index) const { return roles_[raw(index)]; }

  void prefetch(PartitionIndex index) const { partitions_[raw(index)]->prefetch(0, NodeNumber{0}); }

  [[nodiscard]] ReadBarrier open_barrier();
  [[nodiscard]] ReadDecision check(const LocalRead& read, const ReadBarrier* barrier);
  [[nodiscard]] bool is_pending(PartitionIndex index, uint64_t round) const;

  [[nodiscard]] uint64_t events() const { return events_; }

  // --- events
  void on_map();

  void on_round_sent(uint64_t round) { last_sent_round_ = round; }

  // Called after on_round_sent(), for each node that gets the map check.
  void on_asked(NodeNumber node, uint64_t now_us);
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
    bool is_late = false;  // `timed`, or the round before it, has exceeded `wait_limit_us_`
  };

  // Returns false if the replica or the connection's earlier work rule the read out.
  [[nodiscard]] bool is_possible(const LocalRead& read, const Partition& partition);
  [[nodiscard]] bool may_miss_own_write(const LocalRead& read);
  [[nodiscard]] ReadDecision barrier_state(const Partition& partition, uint64_t round) const;
  [[nodiscard]] bool has_confirmed(NodeNumber node, uint64_t round) const;
  // Returns true if the node can be expected to answer the round soon.
  [[nodiscard]] bool will_confirm(NodeNumber node, uint64_t round) const;

  Context& context_;
  const Partitions& partitions_;
  ConnectionOrder& order_;
  const Coordinator& coordinator_;
  AccessSync& access_sync_;
  std::vector<ReadRole> roles_;
  std::map<NodeNumber, Checks> checks_;
  uint64_t last_sent_round_ = 0;
  uint64_t wait_limit_us_ = UINT64_MAX;  // set by tick()
  uint64_t confirmed_by_all_ = 0;        // a round that every member of this map has answered
  uint64_t events_ = 0;
  std::vector<NodeNumber> recent_readers_;  // those that have sent a map check in this period
  uint64_t period_began_us_ = 0;
};

}  // namespace quoris::data
