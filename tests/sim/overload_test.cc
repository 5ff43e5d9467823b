// The overload scenarios pass on the code as it is, and report their planted bugs.
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "tests/sim/runs.h"

namespace quoris::sim {
namespace {

TEST_CASE("overload: no request starves others or makes them fail", "[sim]") {
  const auto check = [](const std::string& scenario, const std::vector<PlantedBug>& bugs) {
    const SimOptions options = options_of({"--search", "--scenario", scenario, "--nodes", "3",
                                           "--replication-factor", "2", "--time", "12s"});
    check_fails_only_with(bugs, options, {.checker = scenario});
  };
  check("overload", {{"overload: a request overtakes a refused one", {.first = 33}},
                     {"overload: a full window pauses no client", {.likely = 8}}});
  check("full-node", {{"overload: a refusal applies to the whole batch"},
                      {"overload: a key that another request has locked is not refused"},
                      {"overload: a script ignores a full replica"}});
  check("large-renames", {{"overload: a prepare record counts as data"},
                          {"overload: a renamed value counts twice", {.likely = 3}}});
}

}  // namespace
}  // namespace quoris::sim
