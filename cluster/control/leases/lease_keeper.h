// LeaseKeeper: runs the lease protocol of leases.h. Renews this node's lease and, on the leader,
// grants leases to the other members.
#pragma once

#include "cluster/control/leases/leases.h"
#include "cluster/control/local_status.h"

namespace quoris::control {

class LeaseKeeper {
 public:
  LeaseKeeper(const Context& context, PeerDirectory& peers, const Timekeeper& time,
              const LocalStatus& status)
      : context_(context), peers_(peers), time_(time), status_(status) {}

  void begin_boot() { lease_.begin_boot(context_.self.file.boot); }

  void on_leader_change();

  // --- the holder -----------------------------------------------------------------------------
  // Returns the expiry time of this node's lease, or 0 if it has none.
  [[nodiscard]] uint64_t until_us() const;
  // Returns the time left on that lease. Reads the clock.
  [[nodiscard]] uint64_t left_us() const;
  // Returns the time until which reads may rely on that lease, or 0. Reads both clocks, so the
  // result must not be kept for longer than a turn.
  [[nodiscard]] uint64_t reads_until_us() const;
  // Returns the longest time that any member's lease can last, by this node's clock.
  [[nodiscard]] uint64_t max_us() const;

  // Returns the map version that the leader named when it granted this process its first lease.
  [[nodiscard]] std::optional<LogIndex> first_map() const { return lease_.first_map(); }

  [[nodiscard]] uint64_t renewal_due_us() const { return renewal_due_us_; }

  void renew_soon() { renewal_due_us_ = 0; }

  // The first lease waits for the start token, which makes all earlier copies outdated.
  void renew(const raft::Raft& raft, bool awaits_token);
  void on_grant(const bus::Sender& from, const LeaseGrant& grant, const raft::Raft& raft);

  // --- the leader -----------------------------------------------------------------------------
  void on_request(const bus::Sender& from, const LeaseRequest& request, const raft::Raft& raft);
  // Called after each heartbeat to `node`, so that the grant shares its packet. Separate answers
  // would cost ten more packets a second for each member.
  void answer_request(NodeNumber node, const raft::Raft& raft);

  [[nodiscard]] LeaseGrants& grants() { return grants_; }

  [[nodiscard]] const LeaseGrants& grants() const { return grants_; }

 private:
  [[nodiscard]] bool may_hold_lease() const;
  [[nodiscard]] uint64_t unslewed_us() const;
  void take_own(const raft::Raft& raft);
  [[nodiscard]] bool may_grant(const raft::Raft& raft) const;
  [[nodiscard]] LogIndex required_map(const raft::Raft& raft) const;

  const Context& context_;
  PeerDirectory& peers_;
  const Timekeeper& time_;
  const LocalStatus& status_;
  LeaseHolder lease_;
  LeaseGrants grants_;
  uint64_t renewal_due_us_ = 0;
};

}  // namespace quoris::control
