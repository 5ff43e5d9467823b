// Clusters that keep their data together, under faults.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <memory>
#include <string>

#include "sim/cluster_looks.h"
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

// Anti-entropy repairs what it finds, which could hide a faulty resync from the checkers.
class AntiEntropyWatch final : public Observer {
 public:
  struct Seen {
    bool comparison = false;
    bool difference = false;
  };

  explicit AntiEntropyWatch(Seen& seen) : seen_(seen) {}

 private:
  void on_turn(Machine& machine) override {
    const data::Replicator* const replicator = replicator_of(machine);
    if (replicator == nullptr) return;
    const auto& total = replicator->total();
    if (total.replicas_compared > 0) seen_.comparison = true;
    if (total.replicas_differed + total.leaves_differed > 0) seen_.difference = true;
  }

  Seen& seen_;
};

TEST_CASE("shared data: five replicas stay equal through crashes, dropped changes and slow resyncs",
          "[sim]") {
  constexpr std::string_view kOverflow = "data: a send queue overflows";
  SimOptions options =
      options_of({"--shared", "--nodes", "5", "--replication-factor", "5", "--partitions", "2",
                  "--clients", "1", "--faults", "kill,power_cut,lead_alone", "--time", "15s"});
  options.settings = {{"repair-interval", "1"}, {"repl-backlog-size", "16kb"}};
  options.fault_gap_us = 750'000;
  options.has_fault_points = true;
  options.favoured_fault_points = {kOverflow, "data: resyncs go in tiny slices"};
  AntiEntropyWatch::Seen seen;
  const SimReport report =
      run_simulation(options, 1, [&](World&) { return std::make_unique<AntiEntropyWatch>(seen); });
  INFO(complaints_of(report));
  CHECK(report.passed());
  CHECK(report.reached.contains(kOverflow));
  CHECK(seen.comparison);
  CHECK_FALSE(seen.difference);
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
