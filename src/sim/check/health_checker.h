// HealthChecker: the leader degrades only a minority, only for a reason, and not for ever.
#pragma once

#include <map>
#include <vector>

#include "cluster/topology/degraded.h"
#include "sim/faults/disturbances.h"
#include "sim/observer.h"

namespace quoris::sim {

class HealthChecker final : public Checker {
 public:
  HealthChecker(World& world, const Disturbances& disturbances)
      : Checker(world), disturbances_(disturbances) {}

  [[nodiscard]] std::string_view name() const override { return "health"; }

  // A member is degraded for the first time. That mark is removed soon after the faults have ended.
  [[nodiscard]] bool awaits_recovery() const;

  void on_turn(Machine& machine) override;
  void on_rest() override;

 private:
  static constexpr uint32_t kDegradedLeaderLooksMax = 80;  // ten looks per second
  static constexpr uint64_t kVerdictDelayUs = 10'000'000;

  struct Seen {
    bool is_marked = false;
    uint32_t marks = 0;
    bool is_down = false;
    std::vector<uint64_t> returns_us;  // from DOWN, after a fault
  };

  void check_marks(const topology::ClusterMap& map);
  [[nodiscard]] bool had_fault(NodeNumber node);
  void check_reason(const topology::Member& member, topology::Degradation reason);
  void check_leader(Machine& leader);

  const Disturbances& disturbances_;
  std::map<NodeNumber, Seen> members_;
  uint64_t map_version_ = 0;  // the newest that was checked; a restarted node replays older ones
  uint64_t next_look_us_ = 0;
  uint32_t degraded_leader_looks_ = 0;
};

}  // namespace quoris::sim
