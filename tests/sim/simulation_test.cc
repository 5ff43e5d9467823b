#include "sim/simulation.h"

#include <catch2/catch.hpp>
#include <set>
#include <string>

#include "base/planted.h"
#include "base/units.h"
#include "tests/sim/runs.h"

namespace quoris::sim {
namespace {

// Of some hundred registers: many appends that nobody heard of before a power cut make too many
// orders.
constexpr uint64_t kUndecidedMax = 3;

// All seeds of a row pass; what they did in all.
SimReport check_seeds(const SimOptions& options) {
  SimReport sum;
  for (uint64_t seed = options.first_seed; seed <= options.last_seed; ++seed) {
    const SimReport report = run_simulation(options, seed);
    INFO(complaints_of(report) << "\n" << replay_command(options, seed));
    CHECK(report.passed());
    CHECK(report.undecided <= kUndecidedMax);
    sum.add(report);
  }
  return sum;
}

uint64_t ok_of(const SimReport& report) {
  return report.outcomes[static_cast<size_t>(Outcome::ok)];
}

TEST_CASE("simulation: where nothing goes wrong every operation is done", "[sim]") {
  const SimReport report = check_seeds(options_of({"--faults", "none", "--time", "10s"}));
  CHECK(ok_of(report) > 1'000);
  // BGSAVE while one runs, and data before a newcomer is let in.
  CHECK(report.outcomes[static_cast<size_t>(Outcome::refused)] < 60);
  CHECK(report.outcomes[static_cast<size_t>(Outcome::unknown)] == 0);
  CHECK(report.promised > 1'000);
}

TEST_CASE("simulation: the same seed gives the same hash, another one another", "[sim]") {
  const std::string kind = GENERATE("--alone", "--cluster");
  const SimOptions options = options_of({"--time", "10s", "--nodes", "2", kind});
  std::set<uint64_t> hashes;
  for (uint64_t seed = 1; seed <= 3; ++seed) {
    const SimReport report = run_simulation(options, seed);
    const SimReport again = run_simulation(options, seed);
    CHECK(report.hash == again.hash);
    CHECK(report.events == again.events);
    hashes.insert(report.hash);
  }
  CHECK(hashes.size() == 3);
}

TEST_CASE("simulation: power cuts meet overlapping fsyncs in prewritten segments", "[sim]") {
  SimOptions options = options_of({"--alone", "--appendfsync", "always", "--faults", "power_cut",
                                   "--workload", "writes", "--clients", "24", "--time", "10s"});
  options.disk_latency_us = 5'000;
  options.fault_gap_us = 150'000;
  std::set<std::string> unreached = {"log: a prewritten segment begins", "log: fsyncs overlap",
                                     "log: fsyncs end out of order",
                                     "log: good frames follow a torn one"};
  // Few seeds reach the last of these, so the search begins at one that does.
  for (uint64_t seed = 100; seed < 200 && !unreached.empty(); ++seed) {
    const SimReport report = run_simulation(options, seed);
    INFO(complaints_of(report) << "\n" << replay_command(options, seed));
    CHECK(report.passed());
    std::erase_if(unreached,
                  [&](const std::string& name) { return report.reached.contains(name); });
  }
  CHECK(unreached.empty());
}

TEST_CASE("simulation: power cuts meet direct writes on a fast disk", "[sim]") {
  SimOptions options =
      options_of({"--alone", "--appendfsync", "always", "--faults", "power_cut_at_step",
                  "--workload", "writes", "--clients", "4", "--time", "10s"});
  options.disk_latency_us = 400;
  options.fault_gap_us = 1'000'000;
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report) << "\n" << replay_command(options, 1));
  CHECK(report.passed());
  CHECK(report.reached.contains("sim: a direct write is not yet durable"));
}

TEST_CASE("simulation: seeds under every policy with all faults", "[sim]") {
  const std::string policy = GENERATE("always", "everysec", "no");
  const SimReport sum = check_seeds(options_of(
      {"--seeds", "1..4", "--appendfsync", policy, "--time", "15s", "--nodes", "2", "--alone"}));
  CHECK(ok_of(sum) > 2'500);
  CHECK(sum.starts > 15);
  CHECK(sum.network.dropped > 25);
}

TEST_CASE("simulation: seeds of every profile of faults", "[sim]") {
  const std::string faults = GENERATE("calm", "network", "disk", "clock", "crash");
  const SimReport sum =
      check_seeds(options_of({"--seeds", "101..102", "--faults", faults, "--time", "15s", "--nodes",
                              "2", "--alone", "--appendfsync", "always"}));
  CHECK(ok_of(sum) > 1'000);
}

TEST_CASE("simulation: seeds of every workload", "[sim]") {
  const std::string workload =
      GENERATE("registers", "counters", "transactions", "hashes", "expiry", "writes");
  check_seeds(options_of({"--seeds", "201..203", "--workload", workload, "--time", "12s", "--nodes",
                          "1", "--clients", "4"}));
}

// Whether `enough` of the first 20 seeds find a bug that is planted. `plan`: faults instead of the
// seeds' own.
bool is_found(const std::string& bug, size_t enough, std::vector<std::string> arguments,
              const std::vector<FaultDriver::Planned>& plan = {}) {
  arguments.insert(arguments.end(), {"--plant", bug, "--nodes", "1", "--time", "12s",
                                     "--appendfsync", "always", "--seeds", "1..20"});
  const SimOptions options = options_of(arguments);
  size_t found = 0;
  for (uint64_t seed = options.first_seed; seed <= options.last_seed && found < enough; ++seed) {
    if (finds(options, seed, {}, plan)) ++found;
  }
  return found == enough;
}

TEST_CASE("simulation: a reply that leaves before the log has it is found", "[sim]") {
  if (!kHasPlantedBugs) return;
  CHECK(is_found("server: a reply leaves before the log has it", 5,
                 {"--clients", "4", "--faults", "power_cut_at_reply,power_cut_at_step"}));
}

TEST_CASE("simulation: a reader that does not wait for what it saw is found", "[sim]") {
  if (!kHasPlantedBugs) return;
  // Writers wait long, so that a reply is a reader's.
  std::vector<FaultDriver::Planned> plan = {
      {.kind = FaultKind::slow_disk, .at_us = 500 * kUsPerMs, .lasts_us = 6'000 * kUsPerMs}};
  for (uint64_t at_ms : {1'000, 3'000, 5'000}) {
    plan.push_back({.kind = FaultKind::power_cut_at_reply,
                    .at_us = at_ms * kUsPerMs,
                    .lasts_us = 50 * kUsPerMs});
  }
  CHECK(is_found("server: a reader does not wait for what it saw", 1,
                 {"--clients", "32", "--workload", "transactions"}, plan));
}

TEST_CASE("simulation: a segment whose directory is not synced is found", "[sim]") {
  if (!kHasPlantedBugs) return;
  // Later on something else syncs the directory.
  const std::vector<FaultDriver::Planned> plan = {
      {.kind = FaultKind::power_cut, .at_us = 200 * kUsPerMs, .lasts_us = 50 * kUsPerMs}};
  CHECK(is_found("persistence: a segment's directory is not synced", 3,
                 {"--clients", "4", "--workload", "counters"}, plan));
}

// --- clusters ------------------------------------------------------------------------------------

TEST_CASE("simulation: seeds of clusters with all faults", "[sim]") {
  const std::string nodes = GENERATE("3", "5");
  const SimReport sum = check_seeds(
      options_of({"--seeds", "1..3", "--nodes", nodes, "--time", "20s", "--clients", "1"}));
  CHECK(sum.cluster.elections > 6);
  CHECK(sum.cluster.proposals > 60);
  CHECK(sum.cluster.leases > 600);
}

TEST_CASE("simulation: seeds of clusters with every profile of faults", "[sim]") {
  const std::string faults = GENERATE("leader", "members", "network");
  const SimReport sum =
      check_seeds(options_of({"--seeds", "301..302", "--faults", faults, "--nodes", "3", "--time",
                              "20s", "--clients", "1", "--workload", "writes"}));
  if (faults == "members") CHECK(sum.cluster.leaves > 1);
  CHECK(sum.cluster.elections > 1);
}

// A bug that whole clusters find: which checker, by how many of the first seeds, at least.
struct ClusterBug {
  const char* name;
  const char* checker;
  const char* nodes;
  const char* faults;
  uint64_t seeds;
  size_t found_min;
};

TEST_CASE("simulation: bugs of a cluster are found", "[sim]") {
  if (!kHasPlantedBugs) return;
  const ClusterBug bug = GENERATE(
      ClusterBug{"raft: a new leader doesn't wait for leases", "leases", "3", "hand_over", 2, 2},
      ClusterBug{"control: a new leader acts at once", "leases", "3", "hand_over", 2, 2},
      ClusterBug{"control: a deposed leader grants", "leases", "5", "split", 5, 1},
      ClusterBug{"control: a lease is not waited for", "leases", "3", "none", 1, 1},
      ClusterBug{"topology: a restart keeps the epoch", "maps", "3", "kill", 2, 2},
      ClusterBug{"topology: a number is used twice", "maps", "3", "members", 2, 1});
  SimOptions options =
      options_of({"--plant", bug.name, "--nodes", bug.nodes, "--faults", bug.faults, "--time",
                  "15s", "--clients", "1", "--workload", "writes"});
  size_t found = 0;
  for (uint64_t seed = 1; seed <= bug.seeds && found < bug.found_min; ++seed) {
    const SimReport report = run_simulation(options, seed);
    UNSCOPED_INFO(complaints_of(report));
    if (is_complaint_of(report, bug.checker)) ++found;
  }
  INFO(bug.name << ": found by " << found << " of " << bug.seeds << " seeds");
  CHECK(found >= bug.found_min);
}

// What one checker alone looks at.
struct LoneCheckersBug {
  const char* name;
  const char* checker;
  std::vector<std::string> arguments;
  size_t found_min;  // of 3 seeds
};

TEST_CASE("simulation: what only one checker looks at is found by it", "[sim]") {
  if (!kHasPlantedBugs) return;
  const LoneCheckersBug bug =
      GENERATE(LoneCheckersBug{"server: who waits for the log is not woken",
                               "progress",
                               {"--nodes", "1", "--faults", "none", "--appendfsync", "always"},
                               2},
               LoneCheckersBug{"persistence: the log tells of an earlier version",
                               "convergence",
                               {"--nodes", "1", "--faults", "none", "--workload", "registers"},
                               3},
               LoneCheckersBug{"control: who is back stays down",
                               "cluster",
                               {"--nodes", "3", "--faults", "restart,kill", "--workload", "writes"},
                               1});
  SimOptions options = options_of(bug.arguments);
  options.time_us = 20'000'000;
  options.clients = 2;
  const auto found_by = [&](const std::string& plant) {
    options.plant = plant;
    size_t found = 0;
    for (uint64_t seed = 1; seed <= 3; ++seed) {
      const SimReport report = run_simulation(options, seed);
      INFO(complaints_of(report));
      for (const std::string& complaint : report.complaints) {
        // A client that waits for ever also stays in a table.
        if (!plant.empty() && complaint.starts_with("idle: ")) continue;
        CHECK(complaint.starts_with(bug.checker));
      }
      if (is_complaint_of(report, bug.checker)) ++found;
    }
    return found;
  };
  CHECK(found_by("") == 0);
  const size_t found = found_by(bug.name);
  INFO(bug.name << ": found by " << found << " of 3 seeds");
  CHECK(found >= bug.found_min);
}

// The founder leads; the power of all goes when it has made a change and the others' disks have not
// come to it yet.
TEST_CASE("simulation: an ack that doesn't wait for the disk is found", "[sim]") {
  if (!kHasPlantedBugs) return;
  std::vector<FaultDriver::Planned> plan;
  for (const size_t node : {1, 2}) {
    plan.push_back({.kind = FaultKind::slow_disk,
                    .node = node,
                    .at_us = 2'000 * kUsPerMs,
                    .lasts_us = 4'000 * kUsPerMs,
                    .strength = 80 * kUsPerMs});
  }
  plan.push_back(
      {.kind = FaultKind::blackout, .at_us = 2'500 * kUsPerMs, .lasts_us = 500 * kUsPerMs});
  const std::vector<std::string> arguments = {"--nodes",   "3", "--time",     "10s",
                                              "--clients", "1", "--workload", "writes"};
  SimOptions options = options_of(arguments);
  bool is_found = false;
  for (uint64_t seed = 1; seed <= 6 && !is_found; ++seed) {
    options.plant.clear();
    CHECK(run_simulation(options, seed, {}, plan).passed());
    options.plant = "raft: an ack doesn't wait for the disk";
    is_found = finds(options, seed, {.checker = "raft"}, plan);
  }
  CHECK(is_found);
}

TEST_CASE("simulation: a node that spins is found", "[sim]") {
  if (!kHasPlantedBugs) return;
  // It ends behind an fsync that takes longer than a clean stop waits for others: 5 of 310 runs.
  SimOptions options =
      options_of({"--time", "20s", "--faults", "restart,slow_disk", "--appendfsync", "always"});
  options.clients = 2;
  const auto spins = [&](uint64_t seed, const std::string& plant) {
    options.plant = plant;
    return is_complaint_of(run_simulation(options, seed), "progress", "spins");
  };
  bool is_found = false;
  for (const uint64_t seed : {192, 219, 317, 334, 370}) {
    is_found = spins(seed, "control: a stop that is over is waited for");
    if (!is_found) continue;
    CHECK_FALSE(spins(seed, ""));
    break;
  }
  CHECK(is_found);
}

}  // namespace
}  // namespace quoris::sim
