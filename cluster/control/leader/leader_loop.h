// LeaderLoop: the leader's control loop. Gathers a view of each member from Raft, gossip and the
// lease grants, lets LeaderPolicy decide, and proposes the result.
#pragma once

#include "cluster/control/bootstrap/forming.h"
#include "cluster/control/health/health_monitor.h"
#include "cluster/control/leader/leader_policy.h"
#include "cluster/control/leases/leases.h"

namespace quoris::control {

class LeaderLoop {
 public:
  LeaderLoop(const Context& context, const Timekeeper& time, const LocalStatus& status,
             LeaseGrants& grants, Forming& forming, const HealthMonitor& monitor)
      : context_(context),
        time_(time),
        status_(status),
        grants_(grants),
        forming_(forming),
        monitor_(monitor) {}

  // Acts if the period is over or the map has changed. Returns true if it has proposed something.
  // Both pointers are null until this node has joined.
  [[nodiscard]] bool run(raft::Raft* raft, const membership::Gossip* gossip);

  [[nodiscard]] uint64_t due_us() const { return due_us_; }

  void run_soon() { due_us_ = context_.now_us(); }

  void on_leader_change();

  // This node leads, has applied all committed entries, and earlier leaders' leases have expired.
  [[nodiscard]] bool may_lead(const raft::Raft& raft) const;

  [[nodiscard]] bool has_unapplied_proposals() const { return context_.map.version < proposed_; }

  // The best connected of the healthy voters whose log is nearly complete; kNobody leaves the
  // choice to Raft.
  [[nodiscard]] NodeNumber best_successor(const raft::Raft& raft,
                                          const membership::Gossip& gossip) const;

 private:
  class View;

  void report_healing();
  void hand_over(raft::Raft& raft, const membership::Gossip& gossip, const Orders& orders);
  [[nodiscard]] bool hand_over_if_slow(raft::Raft& raft, const membership::Gossip& gossip,
                                       uint64_t now);

  const Context& context_;
  const Timekeeper& time_;
  const LocalStatus& status_;
  LeaseGrants& grants_;
  Forming& forming_;
  const HealthMonitor& monitor_;
  LeaderPolicy policy_;
  uint64_t due_us_ = 0;
  uint64_t leads_since_us_ = 0;  // when the leader or the term last changed
  LogIndex proposed_{0};         // the next decision waits until this entry is applied
  LogIndex decided_{0};          // the map version of the last decision
  LogIndex committed_{0};        // a commit index that this node's disk has yet to reach
  uint64_t committed_us_ = 0;    // when that was the newest
};

}  // namespace quoris::control
