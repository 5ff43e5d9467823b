// FleetFaults: the run's random faults and fault points, in bursts beside the platform's actions.
//
// The cluster has to become green between two bursts.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "sim/scenarios/platform/fleet.h"
#include "sim/scenarios/platform/fleet_operator.h"
#include "sim/scenarios/scenario.h"

namespace quoris::sim {

class FleetFaults {
 public:
  FleetFaults(const Scenario::Context& context, World& site, Fleet& fleet);

  // Does nothing in a run without faults. Returns until when fault points fire, at any site.
  uint64_t begin_burst();

  // The rest of this burst has no fault after which a node may distrust its log. Beside a lost
  // volume, such a fault leaves a partition waiting for an operator.
  void spare_logs() { spares_logs_ = true; }

  // The rest of this burst only slows members down. A copy may take the place of an absent one.
  void spare_members();

  // No further fault of this burst begins.
  void end_burst();

  // Returns true until the last fault of the burst has lost its effect.
  [[nodiscard]] bool is_active() const { return site_.now_us() < active_until_us_; }

 private:
  void play(FaultDriver::Planned fault);
  void operate(const FaultDriver::Planned& fault);
  void stay_active_for(uint64_t duration_us);

  World& site_;
  Fleet& fleet_;
  SeededFaultPoints& fault_points_;
  SimRng rng_;
  FleetOperator operator_{site_, fleet_};
  std::optional<FaultDriver> driver_;  // never started: only parts of its plan are played
  std::vector<EventId> pending_;
  uint64_t active_until_us_ = 0;
  bool spares_logs_ = false;
  bool spares_members_ = false;
};

// Returns true if the kind of fault adds or retires machines, which is up to the platform.
[[nodiscard]] bool changes_machines(FaultKind kind);

}  // namespace quoris::sim
