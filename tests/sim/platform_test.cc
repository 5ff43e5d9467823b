// The scenarios of src/sim/scenarios/platform.
#include <catch2/catch.hpp>

#include "tests/sim/runs.h"

namespace quoris::sim::platform_test {

// One round of the action, and the final destruction of a node.
SimOptions one_round(const std::string& action, const std::string& partitions,
                     const std::string& nodes = "3") {
  return options_of({"--search", "--scenario", "platform-" + action, "--nodes", nodes,
                     "--partitions", partitions, "--time", "10s"});
}

TEST_CASE("platform: updates and accidents end green and without loss", "[sim]") {
  const auto [action, partitions] = GENERATE(table<std::string, std::string>({
      {"restart", "4"},
      {"replace", "4"},
      {"surge", "1"},
      {"clone", "1"},
      {"damage", "4"},
      {"outage", "1"},
      {"standby", "1"},
  }));
  const SimOptions options = one_round(action, partitions);
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report) << "\n" << replay_command(options, 1));
  CHECK(report.passed());
}

TEST_CASE("platform: it fails only with a planted bug", "[sim]") {
  const auto [action, nodes, bug] = GENERATE(table<std::string, std::string, const char*>({
      {"outage", "4", "healing: a vacated member is dropped at once"},
      {"replace", "3", "healing: a newcomer is ready at once"},
      {"reconfigure", "3", "declared: a majority overrules a running member"},
      {"disks", "3", "disk space: there is no reserve"},
  }));
  check_fails_only_with({{.name = bug}}, one_round(action, "1", nodes), {.checker = "platform"});
}

TEST_CASE("platform: it notices a failed write while every verdict is green", "[sim]") {
  check_fails_only_with({{.name = "verdict: it is always green"}}, one_round("disks", "1"),
                        {.checker = "platform", .words = "green, but a write"});
}

TEST_CASE("platform: it notices a lost write", "[sim]") {
  check_fails_only_with({{.name = "data: a reply does not wait for a quorum"}},
                        one_round("outage", "4"), {.checker = "platform", .words = " 0 times"});
}

TEST_CASE("platform: it refuses further faults", "[sim]") {
  const Result<SimOptions> options = parse_sim_options(
      std::vector<std::string>{"--search", "--scenario", "platform", "--faults", "kill"});
  REQUIRE_FALSE(options);
  CHECK_THAT(options.error().message, Catch::Contains("its own faults"));
}

}  // namespace quoris::sim::platform_test
