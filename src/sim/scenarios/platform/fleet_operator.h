// FleetOperator: sends commands that interfere with the platform's actions and with healing.
//
// The machines belong to the platform, so it removes only members whose machine is deleted.
#pragma once

#include <cstdint>
#include <deque>

#include "sim/clients/scripted_client.h"
#include "sim/scenarios/platform/fleet.h"

namespace quoris::sim {

class FleetOperator {
 public:
  FleetOperator(World& site, Fleet& fleet)
      : site_(site), fleet_(fleet), rng_(site.rng_for("operator of the fleet")) {}

  // Pauses all moves, or changes the member's weight.
  void interfere(const Machine& member);
  void remove_deleted(const Machine& through);
  // From `time_us` on, keeps resuming moves. Weights stay.
  void resume_at(uint64_t time_us);

 private:
  void resume();
  void send(const Machine& to, const std::vector<std::string>& command);

  World& site_;
  Fleet& fleet_;
  SimRng rng_;
  std::deque<ScriptedClient> clients_;
  uint64_t resume_us_ = 0;
};

}  // namespace quoris::sim
