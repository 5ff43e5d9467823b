// The scenario `renames` passes on the code as it is, and finds the planted bugs of RENAME.
#include <catch2/catch.hpp>

#include "tests/sim/runs.h"

namespace quoris::sim {

TEST_CASE("renames: the scenario fails only with a planted bug", "[sim]") {
  const SimOptions options =
      options_of({"--search", "--scenario", "renames", "--nodes", "3", "--replication-factor", "3",
                  "--partitions", "1", "--faults", "kill", "--time", "12s"});
  check_fails_only_with({{"store: a rename drops the expiry", {.count = 40}},
                         {"data: a resync skips renames", {.count = 40}},
                         {"server: a rename is logged during a snapshot", {.count = 40}}},
                        options, {});
}

}  // namespace quoris::sim
