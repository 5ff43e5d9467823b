// RollingUpgrade: starts some nodes on an older release, and upgrades each by a restart.
//
// The first node is always an older one, so the gates are closed from the start. All upgrades
// happen before the faults end. They don't wait for each other, or for other faults.
#pragma once

#include <cstdint>
#include <set>

#include "sim/faults/fault_driver.h"
#include "sim/upgrade/releases.h"

namespace quoris::sim {

class RollingUpgrade final : public Observer {
 public:
  // Does nothing if `from` is null.
  RollingUpgrade(World& world, FaultDriver& faults, const Release* from)
      : world_(world), faults_(faults), from_(from), rng_(world.rng_for("upgrade")) {}

  // REQUIRES: no process has started yet.
  void start(uint64_t quiet_at_us);

  [[nodiscard]] const Release* from() const { return from_; }

  // Returns true once every node has learnt that all members run this build.
  [[nodiscard]] bool is_complete() const { return from_ == nullptr || is_complete_; }

 private:
  void on_turn(Machine& machine) override;

  void upgrade(Machine& machine);
  void upgrade_non_members();
  void restart_if_older(Machine& machine, FaultKind kind);

  World& world_;
  FaultDriver& faults_;
  const Release* from_;
  SimRng rng_;
  std::set<size_t> informed_;  // machines that know of no older member
  bool is_complete_ = false;
};

}  // namespace quoris::sim
