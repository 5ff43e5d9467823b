// The overload scenarios pass on the code as it is, and report their planted bugs.
#include <catch2/catch.hpp>
#include <string>

#include "base/planted.h"
#include "tests/sim/runs.h"

namespace quoris::sim {
namespace {

TEST_CASE("overload: no request starves others or makes them fail", "[sim]") {
  // The first seed saves time where few seeds find the bug.
  const auto [scenario, bug, first_seed] = GENERATE(table<std::string, std::string, int>({
      {"overload", "overload: a request overtakes a refused one", 33},
      {"overload", "overload: a full window pauses no client", 1},
      {"full-node", "overload: a refusal applies to the whole batch", 1},
      {"full-node", "overload: a key that another request has locked is not refused", 1},
      {"full-node", "overload: a script ignores a full replica", 1},
      {"large-renames", "overload: a prepare record counts as data", 1},
      {"large-renames", "overload: a renamed value counts twice", 1},
  }));
  INFO(bug);
  SimOptions options = options_of({"--search", "--scenario", scenario, "--nodes", "3",
                                   "--replication-factor", "2", "--time", "12s"});
  auto seed = static_cast<uint64_t>(first_seed);
  if (kHasPlantedBugs) {
    options.plant = bug;
    const uint64_t end = seed + 20;
    while (seed < end && !is_complaint_of(run_simulation(options, seed), scenario)) ++seed;
    REQUIRE(seed < end);
    options.plant.clear();
  }
  const SimReport report = run_simulation(options, seed);
  INFO("seed " << seed << ": " << complaints_of(report));
  CHECK(report.passed());
}

}  // namespace
}  // namespace quoris::sim
