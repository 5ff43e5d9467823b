// Leases: for how long a node may act on the map that it has (docs/internals/protocol.md, "Replies"
// 5).
//
// The holder counts from when it sent the request, and the leader from when it answered. Both allow
// for clock drift, so the holder's lease ends first. No grant outlasts the leader's own lease
// (raft.h). Before the leader marks a member down, it withholds grants until the last has expired.
// A new leader does not know earlier grants, so it waits until Raft::may_act_from_us().
//
// Pure. Times are monotonic microseconds. Source: Gray and Cheriton 1989, "Leases".
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "base/ids.h"
#include "cluster/control/messages.h"

namespace quoris::control {

// Subtracts the largest drift between two clocks (raft::Options) from a duration.
[[nodiscard]] constexpr uint64_t shortened(uint64_t duration_us, uint64_t drift_permille) {
  return duration_us - duration_us * drift_permille / 1000;
}

class LeaseHolder {
 public:
  // Each boot has its own sequence numbers, so a grant to an earlier process is ignored.
  void begin_boot(BootNumber boot) { last_sequence_ = raw(boot) << 32U; }

  // Records a request, and returns its sequence number. `unslewed_lead_us` is the unslewed clock
  // minus the monotonic one, modulo 2^64.
  [[nodiscard]] uint64_t ask(uint64_t now_us, uint64_t unslewed_lead_us = 0);

  // Ignores a grant that answers no recent request, or has an older term than an earlier grant.
  void on_grant(const LeaseGrant& grant, uint64_t drift_permille);

  // Takes the lease that the leader grants to itself.
  void take(Term term, uint64_t until_us, LogIndex map_version, uint64_t unslewed_lead_us = 0);

  // Returns the expiry time, or 0 if there is no lease or it needs a newer map than `applied`.
  [[nodiscard]] uint64_t until_us(LogIndex applied) const;

  // Returns the expiry time by the unslewed clock. REQUIRES: until_us() is not 0.
  [[nodiscard]] uint64_t unslewed_until_us() const { return until_us_ + unslewed_lead_us_; }

  // Returns the map version that came with this process's first lease.
  [[nodiscard]] std::optional<LogIndex> first_map() const { return first_map_; }

 private:
  static constexpr size_t kAskedMax = 32;

  struct Asked {
    uint64_t at_us = 0;
    uint64_t unslewed_lead_us = 0;
  };

  std::map<uint64_t, Asked> asked_;  // by sequence
  uint64_t last_sequence_ = 0;
  Term term_{0};
  uint64_t until_us_ = 0;
  uint64_t unslewed_lead_us_ = 0;  // when the lease began
  LogIndex needs_{0};
  std::optional<LogIndex> first_map_;
};

class LeaseGrants {
 public:
  // The last request of each node waits for its answer.
  void note_request(NodeNumber node, const LeaseRequest& request) { requests_[node] = request; }

  [[nodiscard]] bool has_request(NodeNumber node) const { return requests_.contains(node); }

  // REQUIRES: has_request(node).
  [[nodiscard]] LeaseRequest take_request(NodeNumber node) {
    return requests_.extract(node).mapped();
  }

  // Returns the duration of a new lease, or 0 to deny it. `own_until_us` ends the leader's lease.
  [[nodiscard]] uint64_t grant(NodeNumber node, uint64_t now_us, uint64_t own_until_us);

  // The node gets no lease any more, until allow().
  void withhold(NodeNumber node) { grants_[node].is_withheld = true; }

  void allow(NodeNumber node) { grants_[node].is_withheld = false; }

  // Forgets former members whose leases have ended.
  void keep_members(const topology::ClusterMap& map, uint64_t now_us);

  // Returns true if every lease granted to the node has expired.
  [[nodiscard]] bool is_over(NodeNumber node, uint64_t now_us) const;
  [[nodiscard]] uint64_t left_us(NodeNumber node, uint64_t now_us) const;

  // Called when the leader changes.
  void clear() {
    grants_.clear();
    requests_.clear();
  }

 private:
  struct Grant {
    uint64_t until_us = 0;
    bool is_withheld = false;
  };

  std::map<NodeNumber, Grant> grants_;
  std::map<NodeNumber, LeaseRequest> requests_;
};

}  // namespace quoris::control
