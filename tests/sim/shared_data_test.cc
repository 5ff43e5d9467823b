// Clusters that keep their data together, under faults.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <string>

#include "tests/sim/runs.h"

namespace quoris::sim {
namespace {

TEST_CASE("shared data: where nothing goes wrong all is well", "[sim]") {
  const std::string nodes = GENERATE("1", "3", "5");
  const SimOptions options =
      options_of({"--shared", "--nodes", nodes, "--faults", "none", "--time", "10s"});
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report));
  CHECK(report.passed());
  CHECK(report.shared.asked > 300);
}

TEST_CASE("shared data: seeds of every profile of faults", "[sim]") {
  const std::string faults =
      GENERATE("network", "pause,pause_past_lease,hand_over,slow_disk", "members", "copies");
  const SimOptions options = options_of({"--shared", "--faults", faults, "--time", "10s"});
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report) << "\n" << replay_command(options, 1));
  CHECK(report.passed());
  CHECK(report.shared.asked > 200);
}

TEST_CASE("shared data: writes at ANY come to their primaries", "[sim]") {
  const std::string faults = GENERATE("lead_alone", "cancel_wish,crash_in_move,join,leave");
  const SimOptions options = options_of(
      {"--shared", "--workload", "any", "--faults", faults, "--time", "12s", "--clients", "1"});
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report) << "\n" << replay_command(options, 1));
  CHECK(report.passed());
  CHECK(report.shared.owed > 50);
}

TEST_CASE("shared data: crashes within starts lose nothing under appendfsync always", "[sim]") {
  const SimOptions options =
      options_of({"--shared", "--faults", "crash_in_recovery,kill_at_step", "--appendfsync",
                  "always", "--time", "10s", "--clients", "1"});
  constexpr uint64_t kSeed = 94;  // a takeover finds two copies in doubt
  const SimReport report = run_simulation(options, kSeed);
  INFO(complaints_of(report) << "\n" << replay_command(options, kSeed));
  CHECK(report.passed());
}

TEST_CASE("shared data: hints survive a crash during a start", "[sim]") {
  // Node 2 collects hints alone. It is killed 1 ms into a start, 2 ms into the next, and so on.
  std::string steps = "kill:1@2,kill:3@2,kill:2@6";
  for (int ms = 1; ms <= 20; ++ms) {
    steps += fmt::format(",start:2@6.{:03},kill:2@6.{:03}", 20 * ms, 21 * ms);
  }
  steps += ",start:1@6.5,start:2@6.5,start:3@6.5";
  const SimOptions options =
      options_of({"--shared", "--workload", "any", "--faults", "none", "--appendfsync", "always",
                  "--time", "12s", "--clients", "2", "--by-hand", steps});
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report) << "\n" << replay_command(options, 1));
  CHECK(report.passed());
  CHECK(report.excuses == 0);
}

TEST_CASE("shared data: the same seed gives the same hash", "[sim]") {
  const SimOptions options = options_of({"--shared", "--faults", "network", "--time", "10s"});
  CHECK(run_simulation(options, 5).hash == run_simulation(options, 5).hash);
}

}  // namespace
}  // namespace quoris::sim
