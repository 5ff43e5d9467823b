// Timekeeper: maintains the cluster time. Feeds membership::ClusterTime with gossip's samples of
// the members' clocks, and logs clock problems.
#pragma once

#include "cluster/control/context.h"
#include "cluster/membership/cluster_time.h"
#include "cluster/membership/gossip.h"
#include "cluster/raft/raft.h"

namespace quoris::control {

class Timekeeper {
 public:
  explicit Timekeeper(const Context& context)
      : context_(context), time_(context.options.clock_limit_us) {}

  // Reads the monotonic clock, the wall clock and the cluster time.
  [[nodiscard]] membership::Moment moment() const;
  // Returns microseconds since 1970. While the time is unknown, this node has no lease.
  [[nodiscard]] std::optional<int64_t> cluster_time_us() const;
  // Turns an offset from this node's wall clock into one from the cluster time, if that is known.
  [[nodiscard]] int64_t against_cluster_time(int64_t wall_offset_us) const;

  [[nodiscard]] bool is_known() const { return time_.is_known(); }

  [[nodiscard]] bool began_with_compromise() const { return time_.began_with_compromise(); }

  [[nodiscard]] int64_t error_us() const { return time_.error_us(); }

  // Takes in the latest samples. True if they have made the cluster time known.
  [[nodiscard]] bool adjust(membership::Gossip& gossip, const raft::Raft& raft,
                            const topology::ClusterMap& known_map);

 private:
  void log_clock(const membership::Moment& now, bool has_leader);

  const Context& context_;
  membership::ClusterTime time_;
  std::optional<uint64_t> time_warning_due_us_;
  bool is_wall_clock_off_ = false;
};

}  // namespace quoris::control
