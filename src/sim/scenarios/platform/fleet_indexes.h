// FleetIndexes: gives a fleet a search index, and checks the members' readiness against it.
//
// The first build may lag or fail on all members, which must cost no readiness and no write. Later
// builds take up to three seconds. A process must not become ready during its first build.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "sim/scenarios/platform/platform.h"
#include "sim/search/seeded_fault_points.h"

namespace quoris::sim {

class FleetIndexes final : public Checker {
 public:
  enum class Trouble : uint8_t { none, lag, failure };

  FleetIndexes(World& site, Fleet& fleet, SeededFaultPoints& fault_points, StepQueue& steps)
      : Checker(site), fleet_(fleet), fault_points_(fault_points), steps_(steps), client_(site) {}

  [[nodiscard]] std::string_view name() const override { return "index-readiness"; }

  // Queues the steps that write the documents and create the index.
  void create(Platform& platform, FleetClients& clients, Trouble trouble);

 private:
  void on_turn(Machine& machine) override;

  void await_success(const std::vector<Words>& commands);
  void alternate_stalls(bool stalls);
  [[nodiscard]] std::string fault_in(const Reply& reply) const;

  Fleet& fleet_;
  SeededFaultPoints& fault_points_;
  StepQueue& steps_;
  ScriptedClient client_;
  bool has_succeeded_ = false;
  std::map<size_t, uint64_t> ready_lives_;  // by machine, the last process that became ready
};

}  // namespace quoris::sim
