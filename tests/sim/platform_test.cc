// The scenarios of src/sim/scenarios/platform.
#include <catch2/catch.hpp>

#include "sim/scenarios/scenario.h"
#include "sim/search/swarm.h"
#include "tests/sim/runs.h"

namespace quoris::sim::platform_test {

// One round of the action, and the final destruction of a node.
SimOptions one_round(const std::string& action, const std::string& partitions,
                     const std::string& nodes = "3", const std::string& faults = "none") {
  return options_of({"--search", "--scenario", "platform-" + action, "--nodes", nodes,
                     "--partitions", partitions, "--time", "10s", "--faults", faults});
}

SimReport check_passes(const SimOptions& options) {
  SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report) << "\n" << replay_command(options, 1));
  CHECK(report.passed());
  return report;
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
  check_passes(one_round(action, partitions));
}

TEST_CASE("platform: a volume is restored beside random faults", "[sim]") {
  SimOptions options = one_round("restore", "1", "3", "partition");
  options.given.insert("appendfsync");
  options.appendfsync = server::AppendFsync::everysec;
  CHECK(check_passes(options).faults[raw(FaultKind::partition)] > 0);
}

TEST_CASE("platform: a blackout with a dead machine or a short log loses nothing", "[sim]") {
  const SimOptions options =
      options_of({"--search", "--scenario", "platform-blackout", "--nodes", "3", "--partitions",
                  "4", "--time", "40s", "--faults", "none", "--appendfsync", "always"});
  check_passes(options);
}

TEST_CASE("platform: an operator interferes with replacements", "[sim]") {
  check_passes(one_round("replace", "4", "3", "operator"));
}

TEST_CASE("platform: a spare replaces a member in a crash loop", "[sim]") {
  check_passes(one_round("crash-loop", "1", "4"));
}

TEST_CASE("platform: full sharded nodes survive a surge update and an outage", "[sim]") {
  check_passes(one_round(GENERATE("cache", "full"), "8", "4"));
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

TEST_CASE("platform: the checkers of replication watch it", "[sim]") {
  if (!kHasPlantedBugs) return;
  SimOptions options = one_round("clone", "1");
  options.plant = "data: a reply does not wait for a quorum";
  CHECK(finds(options, 1, {.checker = "platform", .words = "replication at the first site"}));
}

TEST_CASE("platform: the search draws it with faults and memory limits", "[sim]") {
  const SimOptions asked = parse_sim_options({}).value();
  std::string drawn;
  for (uint64_t seed = 1; seed <= 3'000; ++seed) {
    const SimOptions options = draw_options(asked, seed);
    if (scenario_owns_machines(options)) drawn += describe_options(options);
  }
  for (const char* part : {"power_cut", "fault points on", "memory-limit", "volatile-lru"}) {
    CHECK_THAT(drawn, Catch::Contains(part));
  }
  CHECK_THAT(drawn, !Catch::Contains("leave_and_fail"));
}

TEST_CASE("platform: it refuses a follower", "[sim]") {
  const Result<SimOptions> options = parse_sim_options(
      std::vector<std::string>{"--search", "--scenario", "platform", "--follower", "yes"});
  REQUIRE_FALSE(options);
  CHECK_THAT(options.error().message, Catch::Contains("its own clients"));
}

}  // namespace quoris::sim::platform_test
