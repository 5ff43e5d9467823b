// The overload scenarios pass on the code as it is, and report their planted bugs.
#include <catch2/catch.hpp>
#include <string>

#include "base/planted.h"
#include "tests/sim/runs.h"

namespace quoris::sim {
namespace {

TEST_CASE("overload: no request starves others or makes them fail", "[sim]") {
  const auto [scenario, bug] = GENERATE(table<std::string, std::string>({
      {"overload", "overload: a request overtakes a refused one"},
      {"overload", "overload: a full window pauses no client"},
      {"full-node", "overload: a refusal applies to the whole batch"},
      {"full-node", "overload: a key that another request has locked is not refused"},
      {"full-node", "overload: a script ignores a full replica"},
      {"large-renames", "overload: a prepare record counts as data"},
      {"large-renames", "overload: a renamed value counts twice"},
  }));
  INFO(bug);
  SimOptions options = options_of({"--search", "--scenario", scenario, "--nodes", "3",
                                   "--replication-factor", "2", "--time", "12s"});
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

}  // namespace
}  // namespace quoris::sim
