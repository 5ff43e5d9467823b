// The scenarios of src/sim/scenarios/availability pass on the code as it is, and report their
// planted bugs.
#include <catch2/catch.hpp>
#include <string>

#include "base/planted.h"
#include "tests/sim/runs.h"

namespace quoris::sim {

TEST_CASE("availability: each scenario fails only with a planted bug", "[sim]") {
  const auto [scenario, bug] = GENERATE(table<std::string, std::string>({
      {"degraded-nodes", "server: a degraded master keeps its clients"},
      {"worker-hang-ups", "server: a hang-up drops the rest of a pipeline"},
      {"pin-expiry", "pins: an expiry ignores maxmemory"},
      {"rolling-restart", "server: a draining node is ready"},
  }));
  INFO(bug);
  SimOptions options = options_of({"--search", "--scenario", scenario});
  uint64_t seed = 1;
  if (kHasPlantedBugs) {
    options.plant = bug;
    while (seed <= 20 && !is_complaint_of(run_simulation(options, seed), scenario)) ++seed;
    REQUIRE(seed <= 20);
    options.plant.clear();
  }
  const SimReport report = run_simulation(options, seed);
  INFO("seed " << seed << ": " << complaints_of(report));
  CHECK(report.passed());
}

}  // namespace quoris::sim
