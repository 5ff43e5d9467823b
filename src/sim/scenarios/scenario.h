// Scenario: a workload with its own clients and its own checker. See README.md in this folder.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "sim/check/losses.h"
#include "sim/check/time_checker.h"
#include "sim/faults/disturbances.h"
#include "sim/faults/fault_driver.h"
#include "sim/observer.h"
#include "sim/search/fault_point_hits.h"
#include "sim/simulation.h"
#include "sim/world.h"

namespace quoris::sim {

class SeededFaultPoints;
class ServiceChecker;

class Scenario : public Checker {
 public:
  // Everything in here outlives the scenario.
  struct Context {
    World& world;
    const SimOptions& options;  // as drawn for this run
    const Disturbances& disturbances;
    FaultDriver& faults;  // for a scenario that plays its own
    Losses& losses;
    const TimeChecker& time;
    const ServiceChecker& service;
    const FaultPointHits& fault_point_hits;
    SeededFaultPoints& fault_points;
  };

  explicit Scenario(const Context& context) : Checker(context.world), context_(context) {}

  // Starts the clients. The nodes start at the same moment and are not yet a cluster.
  virtual void start() = 0;

  // Starts the final reads. All clients are idle, all faults have ended and the cluster is at rest.
  virtual void audit() {}

  // True if no request is open. The run waits for this before and after audit().
  [[nodiscard]] virtual bool is_idle() const = 0;

  // Lines for the run's report, from a scenario that measures something.
  [[nodiscard]] virtual std::vector<std::string> measurements() const { return {}; }

  // Tells the clients to send nothing new until audit().
  void finish() { is_finished_ = true; }

 protected:
  [[nodiscard]] bool is_finished() const { return is_finished_; }

  [[nodiscard]] const Context& context() const { return context_; }

 private:
  Context context_;
  bool is_finished_ = false;
};

struct ScenarioRow {
  std::string_view name;
  std::string_view help;
  // The share of the search's mixed runs that include it. For an exclusive scenario, its weight
  // among the exclusive ones.
  uint16_t permille = 250;
  // It runs without other scenarios and without the register clients.
  bool is_exclusive = false;
  // It tolerates restarts and members that lack features. All non-exclusive scenarios must.
  bool allows_upgrade = !is_exclusive;
  // Adds the settings and fault kinds that it needs to the drawn options. May be null.
  void (*configure)(SimRng& rng, SimOptions& options) = nullptr;
  std::unique_ptr<Scenario> (*make)(const Scenario::Context& context) = nullptr;
  // False if it tests what only a sharded cluster does, or measures what a pause would distort.
  bool allows_split = true;
  // It copies and destroys machines. So it plays the faults and chooses the checkers itself, and
  // the run lasts until it is idle.
  bool owns_machines = false;
  // It needs several partitions or more than four nodes.
  bool needs_larger_cluster = false;
  // It tolerates any placement of keys without hash tags. All non-exclusive scenarios must.
  bool allows_key_groups = !is_exclusive;
  // It tests the mechanisms of relaxed order, and gets `strict-order no` if it is named.
  bool tests_relaxed_order = false;
};

[[nodiscard]] std::span<const ScenarioRow* const> scenario_rows();

// Returns null if there is no scenario of that name.
[[nodiscard]] const ScenarioRow* find_scenario(std::string_view name);

// Returns true if the run has a scenario with ScenarioRow::owns_machines.
[[nodiscard]] bool scenario_owns_machines(const SimOptions& options);

template <class T>
[[nodiscard]] std::unique_ptr<Scenario> make_scenario(const Scenario::Context& context) {
  return std::make_unique<T>(context);
}

}  // namespace quoris::sim
