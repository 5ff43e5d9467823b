// ForkAlarm: raises `history-diverged` while this node keeps refusing a peer as outdated, or keeps
// being refused.
//
// A starting node goes into quarantine at its first refusal. So refusals last only if the refused
// node has had a lease, which another majority must have granted. Neither side stops.
#pragma once

#include <map>

#include "cluster/bus/bus.h"
#include "cluster/control/context.h"

namespace quoris::control {

class ForkAlarm {
 public:
  explicit ForkAlarm(const Context& context) : context_(context) {}

  // REQUIRES: a refusal by the peer has proved the secret.
  void on_refused(const bus::RefusalReport& report);
  // Called periodically on a member.
  void run();

 private:
  struct Refusals {
    uint64_t first_us = 0;
    uint64_t last_us = 0;
  };

  const Context& context_;
  std::map<NodeNumber, Refusals> refusals_;
};

}  // namespace quoris::control
