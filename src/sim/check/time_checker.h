// TimeChecker: how far the nodes' time may be from the true time, and whether it is.
//
// The docs let wrong wall clocks move the time only where a majority of the members agrees on it;
// a node that shares no data is its own majority, and a cold start may compromise on a looser one.
// This checker derives that bound from the machines' clocks, and other checkers take their
// tolerance for expiry from it. In a cluster that shares data it complains about a node whose time,
// or newest version, is beyond the bound.
#pragma once

#include <cstdint>
#include <optional>
#include <set>

#include "sim/observer.h"

namespace quoris::sim {

class TimeChecker final : public Checker {
 public:
  using Checker::Checker;

  [[nodiscard]] std::string_view name() const override { return "time"; }

  // How much earlier or later than its TTL says a key may have expired so far. Nothing: at any
  // time, because a majority of the clocks was wrong by enough for a step.
  [[nodiscard]] std::optional<uint64_t> expiry_slack_us() const;

 private:
  void on_turn(Machine& machine) override;
  void on_fault(const FaultEvent& fault) override;

  void note_majorities(int64_t limit_us);
  void check(Machine& machine);

  int64_t majority_error_us_ = 0;  // the largest error that a majority of the clocks has shared
  std::set<size_t> compromised_;   // the machines whose process began with a compromise
};

}  // namespace quoris::sim
