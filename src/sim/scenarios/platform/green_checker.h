// GreenChecker: green means safe.
//
// Once the verdicts of all running members have been green for five seconds without a new fault, a
// write to each partition must succeed through each of them, and so must a search query. An older
// fault may still be on. A standby must receive its source's writes while both are green.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "base/units.h"
#include "sim/scenarios/platform/fleet_clients.h"

namespace quoris::sim {

class GreenChecker {
 public:
  static constexpr uint64_t kSteadyUs = 5 * kUsPerSecond;

  // `source` is null unless the fleet is a standby.
  GreenChecker(World& world, Fleet& fleet, FleetClients& clients, FleetClients::Report complain,
               const GreenChecker* source)
      : world_(world),
        fleet_(fleet),
        clients_(clients),
        complain_(std::move(complain)),
        source_(source) {}

  // Keeps polling the verdicts.
  void start();

  // Returns an empty string if the cluster is steadily green, and has passed the writes. Any one
  // node may then be destroyed.
  [[nodiscard]] std::string why_not_safe() const;

 private:
  // Does what an operator does after a power cut has lost writes.
  void acknowledge_lost_tails();
  [[nodiscard]] std::string why_not_green() const;
  [[nodiscard]] uint64_t steady_from_us() const;
  [[nodiscard]] uint64_t last_event_us() const;

  World& world_;
  Fleet& fleet_;
  FleetClients& clients_;
  FleetClients::Report complain_;
  const GreenChecker* source_;
  std::string last_objection_;
  uint64_t last_objection_us_ = 0;
  uint64_t passed_us_ = 0;  // when the last successful probe began
  bool is_probing_ = false;
};

}  // namespace quoris::sim
