// The scenarios of src/sim/scenarios/standby.
#include <catch2/catch.hpp>

#include "tests/sim/runs.h"

namespace quoris::sim {

TEST_CASE("standby scenario: it fails only with a planted bug", "[sim]") {
  check_fails_only_with({{"roles: a restart forgets the role", {.count = 60, .likely = 4}},
                         {"roles: diverged writes are not saved", {.likely = 4}}},
                        options_of({"--search", "--scenario", "standby", "--time", "25s"}),
                        {.checker = "standby"});
}

TEST_CASE("standby scenario: 100 failovers within the sites need no full sync", "[sim]") {
  const SimReport report =
      run_simulation(options_of({"--search", "--scenario", "standby-failovers"}), 1);
  INFO(complaints_of(report));
  CHECK(report.passed());
}

}  // namespace quoris::sim
