// SplitDriver: makes a growable cluster split at a random moment, and aims the run's kinds of
// faults at the phases of the split.
#pragma once

#include <cstdint>

#include "sim/clients/asker.h"
#include "sim/faults/fault_driver.h"
#include "sim/simulation.h"

namespace quoris::sim {

class SplitDriver final : public Observer {
 public:
  // REQUIRES: all arguments outlive this object.
  SplitDriver(World& world, FaultDriver& faults, const SimOptions& options);

 private:
  void on_turn(Machine& machine) override;

  void ask();
  void aim_at(size_t node, size_t primary);

  World& world_;
  FaultDriver& faults_;
  const SimOptions& options_;
  SimRng rng_;
  Asker operator_;
  uint64_t faults_left_ = 0;
  LogIndex version_{0};  // of the newest map that was looked at
  LogIndex phase_{0};    // when its phase began
  bool has_split_ = false;
};

}  // namespace quoris::sim
