// AvailabilityChecker: a cluster that keeps its data together serves while a majority is there. Of
// the operations that ask a node for keys of which it can reach a majority of the copies, and of
// the voters, at least 90 % are done, failovers included.
//
// What was done had a majority. Of the rest a node that a fault hindered a moment ago counts as
// away; and while nobody can say who hears whom, it doesn't count at all (Disturbances::parts).
#pragma once

#include <cstdint>
#include <map>

#include "sim/faults/disturbances.h"
#include "sim/observer.h"
#include "sim/search/fault_point_hits.h"

namespace quoris::sim {

class AvailabilityChecker final : public Checker {
 public:
  static constexpr uint64_t kDonePercent = 90;
  // Fewer say nothing.
  static constexpr uint64_t kOperationsMin = 50;

  AvailabilityChecker(World& world, const Disturbances& disturbances, const FaultPointHits& hits)
      : Checker(world), disturbances_(disturbances), hits_(hits) {}

  [[nodiscard]] std::string_view name() const override { return "availability"; }

  // Operations that had a majority, and those of them that were done.
  [[nodiscard]] uint64_t asked() const { return asked_; }

  [[nodiscard]] uint64_t done() const { return done_; }

 private:
  void on_operation(const Operation& operation) override;
  void on_turn(Machine& machine) override;
  void on_end() override;

  [[nodiscard]] std::optional<Excuse> find_excuse(const Operation& operation);
  [[nodiscard]] bool has_majority(const Operation& operation);

  const Disturbances& disturbances_;
  const FaultPointHits& hits_;
  std::map<size_t, uint64_t> joined_us_;  // by machine; UINT64_MAX while it waits to join
  uint64_t asked_ = 0;
  uint64_t done_ = 0;
  ExcuseCounts excused_;  // failures that the success rate leaves out
};

}  // namespace quoris::sim
