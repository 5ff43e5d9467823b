// A careless operator loses only what the server has announced.
#include <catch2/catch.hpp>
#include <string>

#include "base/planted.h"
#include "tests/sim/runs.h"

namespace quoris::sim {
namespace {

SimOptions careless_options(const std::string& faults, const std::string& factor) {
  return options_of({"--shared", "--nodes", "4", "--partitions", "4", "--replication-factor",
                     factor, "--clients", "1", "--time", "12s", "--faults", faults});
}

TEST_CASE("careless operator: whatever the server accepts loses nothing unannounced", "[sim]") {
  constexpr uint64_t kSeed = 4;  // nodes join, fail and leave
  const SimOptions options = careless_options("operator", GENERATE("1", "2", "3"));
  const SimReport report = run_simulation(options, kSeed);
  INFO(complaints_of(report) << "\n" << replay_command(options, kSeed));
  CHECK(report.passed());
  CHECK(report.cluster.leaves > 0);
}

TEST_CASE("careless operator: a leaving node that is given up is found", "[sim]") {
  if (!kHasPlantedBugs) return;
  SimOptions options = careless_options("leave_and_fail", "1");
  options.plant = "data: a leaving node that is down is given up";
  CHECK(
      seed_that_finds(options, {.checker = "losses", .words = "no fault explains"}, {.count = 10}));
}

}  // namespace
}  // namespace quoris::sim
