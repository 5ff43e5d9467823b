// The scenario `renames` passes on the code as it is, and finds the planted bugs of RENAME.
#include <catch2/catch.hpp>
#include <string>

#include "base/planted.h"
#include "tests/sim/runs.h"

namespace quoris::sim {

TEST_CASE("renames: the scenario fails only with a planted bug", "[sim]") {
  SimOptions options =
      options_of({"--search", "--scenario", "renames", "--nodes", "3", "--replication-factor", "3",
                  "--partitions", "1", "--faults", "kill", "--time", "12s"});
  uint64_t seed = 1;
  if (kHasPlantedBugs) {
    options.plant = GENERATE("store: a rename drops the expiry", "data: a resync skips renames",
                             "server: a rename is logged during a snapshot");
    INFO(options.plant);
    while (seed <= 40 && run_simulation(options, seed).passed()) ++seed;
    REQUIRE(seed <= 40);
    options.plant.clear();
  }
  const SimReport report = run_simulation(options, seed);
  INFO(complaints_of(report));
  CHECK(report.passed());
}

}  // namespace quoris::sim
