// RegisterHistory: the writes and reads of one value, as scripted clients saw them.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <vector>

#include "sim/check/linearizability.h"
#include "sim/scenarios/client_scenario.h"

namespace quoris::sim {

class RegisterHistory {
 public:
  // An empty value is absent. Calls with the same `lane`, unless it is 0, take effect in order.
  // REQUIRES: a write with a TTL is the only write.
  void add_write(const Reply& reply, const std::string& value, uint64_t lane, uint64_t ttl_us = 0);
  void add_read(const Reply& reply, const std::string& value, uint64_t lane);

  // A query may hide an expired key without removing it, so a node whose clock is behind may show
  // the key again, for up to `slack_us`.
  [[nodiscard]] LinearizabilityVerdict check(uint64_t slack_us) const;

  [[nodiscard]] const ActivePeriod& period() const { return period_; }

 private:
  void add(const Reply& reply, Action action, uint64_t lane);

  std::deque<Action> actions_;
  std::vector<Call> calls_;
  ActivePeriod period_;
  std::optional<uint64_t> expires_us_;  // at the earliest
};

}  // namespace quoris::sim
