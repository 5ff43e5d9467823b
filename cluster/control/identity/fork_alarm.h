// ForkAlarm: raises `history-diverged` while this node keeps refusing a peer as outdated, or keeps
// being refused, and while a diverged node reports from its quarantine.
//
// A starting node goes into quarantine at its first refusal. So refusals last only if the refused
// node has had a lease, which another majority must have granted. Neither side stops.
#pragma once

#include <map>

#include "cluster/bus/bus.h"
#include "cluster/control/context.h"
#include "cluster/control/messages.h"

namespace quoris::control {

// Ends the name in the queries of a diverged node. No member has that name, so they change nothing.
inline constexpr std::string_view kDivergedSuffix = "#diverged";

// Ends that name if another cluster has claimed the founder's address. All members then stop.
[[nodiscard]] std::string claimed_suffix(std::string_view cluster_id);

class ForkAlarm {
 public:
  explicit ForkAlarm(const Context& context) : context_(context) {}

  // REQUIRES: a refusal by the peer has proved the secret.
  void on_refused(const bus::RefusalReport& report);
  void on_query(const RejoinQuery& query);
  // Called periodically on a member.
  void run();

 private:
  struct Refusals {
    uint64_t first_us = 0;
    uint64_t last_us = 0;
  };

  const Context& context_;
  std::map<NodeNumber, Refusals> refusals_;
  std::string quarantined_;  // the last diverged node that has reported; empty if none
  uint64_t reported_us_ = 0;
};

}  // namespace quoris::control
