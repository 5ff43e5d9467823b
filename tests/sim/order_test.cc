// The scenarios of a connection's order pass on the code as it is, and report their planted bugs.
#include <catch2/catch.hpp>
#include <string>

#include "base/planted.h"
#include "sim/search/swarm.h"
#include "tests/sim/runs.h"

namespace quoris::sim {
namespace {

SimOptions three_nodes_with(const std::string& scenarios, const std::string& faults) {
  return options_of({"--search", "--scenario", scenarios, "--faults", faults, "--nodes", "3",
                     "--replication-factor", "3", "--partitions", "8", "--clients", "1", "--time",
                     "12s"});
}

TEST_CASE("order: pipelines stay within their limits of round trips", "[sim]") {
  const std::string nodes = GENERATE("3", "5");
  const SimReport report =
      run_simulation(options_of({"--search", "--scenario", "round-trips", "--nodes", nodes}), 1);
  INFO(complaints_of(report));
  CHECK(report.passed());
  CHECK(report.measurements.size() == 18);
}

TEST_CASE("order: connections keep their order under crashes and partitions", "[sim]") {
  const SimReport report =
      run_simulation(three_nodes_with("hang-ups,slot-order,strict-order,waiter-order,write-ranks",
                                      "kill,long_cut"),
                     1);
  INFO(complaints_of(report));
  CHECK(report.passed());
  CHECK(report.reached.contains("sim: a client looks for a write of lower rank"));
  CHECK(report.reached.contains("sim: the pipeline of a closed connection is judged"));
  CHECK(report.reached.contains("sim: the order of waiters is judged"));
}

TEST_CASE("order: each scenario reports a planted bug", "[sim]") {
  if (!kHasPlantedBugs) return;
  const auto [scenario, bug] = GENERATE(table<std::string, std::string>({
      {"hang-ups", "order: a client that hung up is not held"},
      {"hang-ups", "order: a hang-up drops the commands that wait"},
      {"slot-order", "order: a request overtakes a held write in its slot"},
      {"slot-order", "order: a transaction overtakes the requests that join it"},
      {"snapshot-reads", "reads: a split read ignores its validation"},
      {"strict-order", "order: a strict request overtakes another partition's"},
      {"strict-order", "order: the default is relaxed"},
      {"transaction-groups", "order: MSET and DEL are split"},
      {"transaction-groups", "order: a strict connection's commands are split"},
      {"write-ranks", "order: a MULTI has only its highest rank"},
      {"write-ranks", "order: a delete overtakes a write"},
      {"write-ranks", "order: a message overtakes a write"},
      {"write-ranks", "order: a push overtakes a write"},
      {"write-ranks", "order: a write overtakes an uncertain write of a lower rank"},
      {"waiter-order", "order: the newest waiter is served first"},
      {"waiter-order", "permits: a healthy node is skipped"},
      {"waiter-order", "permits: a new command overtakes other nodes' clients"},
      {"waiter-order", "permits: the fastest retry wins"},
      {"waiter-order", "permits: the sequencer ignores them"},
  }));
  INFO(bug);
  SimOptions options = three_nodes_with(scenario, "slow_link,cut_pair,lossy_link");
  options.plant = bug;
  if (bug == "order: MSET and DEL are split") relax_order(options);
  // About one seed in 60 finds the bug with the uncertain write.
  CHECK(seed_that_finds(options, {.checker = scenario}, {.count = 300}));
}

TEST_CASE("order: the search finds a run of reads that is not validated", "[sim]") {
  check_fails_only_with({{"reads: a run ignores its validation", {.count = 5}}},
                        options_of({"--search", "--scenario", "read-runs", "--time", "10s"}),
                        {.checker = "read-runs"});
}

SimOptions local_reads() {
  return options_of({"--search", "--scenario", "local-reads", "--faults", "none", "--nodes", "3",
                     "--time", "10s"});
}

TEST_CASE("order: local reads are linearizable while the frames of single peers lag", "[sim]") {
  const SimReport report = run_simulation(local_reads(), 1);
  INFO(complaints_of(report));
  CHECK(report.passed());
  CHECK(report.reached.contains("server: a replica reads behind a barrier"));
  CHECK(report.reached.contains("server: a primary reads behind a barrier"));
}

TEST_CASE("order: a local read that breaks a rule is reported", "[sim]") {
  if (!kHasPlantedBugs) return;
  const auto [checker, bug, likely_seed] = GENERATE(table<std::string, std::string, uint64_t>({
      {"invariants", "reads: a replica stays readable after a change", 1},
      {"local-reads", "reads: a barrier covers later input", 1},
      {"local-reads", "reads: a replica with a prepare record is read", 6},
      {"replication", "reads: a primary confirms its own barrier", 1},
      {"replication", "reads: any majority confirms a barrier", 1},
  }));
  INFO(bug);
  SimOptions options = local_reads();
  options.plant = bug;
  CHECK(seed_that_finds(options, {.checker = checker}, {.count = 20, .likely = likely_seed}));
}

}  // namespace
}  // namespace quoris::sim
