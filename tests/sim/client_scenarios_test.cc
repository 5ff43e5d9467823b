// The scenarios of client workloads pass on the code as it is, and each reports a planted bug.
#include <catch2/catch.hpp>
#include <numeric>
#include <set>
#include <string>

#include "base/planted.h"
#include "sim/search/swarm.h"
#include "tests/sim/runs.h"

namespace quoris::sim {
namespace {

SimOptions small_cluster_with(const std::string& scenarios, std::vector<std::string> more) {
  more.insert(more.end(), {"--search", "--scenario", scenarios, "--nodes", "3", "--time", "12s",
                           "--replication-factor", "3", "--clients", "1"});
  return options_of(std::move(more));
}

TEST_CASE("client scenarios: all pass together under crashes and partitions", "[sim]") {
  const SimOptions options = small_cluster_with(
      "bank,batched-reads,mixed-levels,own-keys,pipelines,queues,split-commands,streams",
      {"--faults", "kill,long_cut", "--partitions", "4"});
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report));
  CHECK(report.passed());
}

TEST_CASE("client scenarios: transactions stay atomic under crashes and partitions", "[sim]") {
  const std::string scenarios = GENERATE(
      "transaction-groups,transaction-lists,transaction-order,transaction-queues,"
      "transaction-transfers,transaction-ttls",
      "transaction-memory");
  const SimReport report =
      run_simulation(small_cluster_with(scenarios, {"--faults", "kill,long_cut"}), 1);
  INFO(complaints_of(report));
  CHECK(report.passed());
}

TEST_CASE("client scenarios: wide commands get through a rebalancing", "[sim]") {
  const SimReport report =
      run_simulation(options_of({"--shared", "--scenario", "wide-commands"}), 4);
  INFO(complaints_of(report));
  CHECK(report.passed());
  CHECK(report.reached.contains("data: locks go on in the next epoch"));
}

TEST_CASE("client scenarios: values that are too large to fetch are pinned", "[sim]") {
  const SimOptions options =
      options_of({"--search", "--scenario", "transaction-values", "--nodes", "5",
                  "--replication-factor", "3", "--faults", "none", "--time", "15s"});
  std::set<std::string> unreached = {"data: a partition is pinned",
                                     "server: a speculative script gets a guessed reply",
                                     "sim: a committed mutation does not fit a damaged value"};
  for (uint64_t seed = 1; seed <= 20 && !unreached.empty(); ++seed) {
    const SimReport report = run_simulation(options, seed);
    INFO("seed " << seed << ": " << complaints_of(report));
    REQUIRE(report.passed());
    std::erase_if(unreached,
                  [&](const std::string& name) { return report.reached.contains(name); });
  }
  CHECK(unreached.empty());
}

TEST_CASE("client scenarios: faults of fetched values are reported", "[sim]") {
  const SimOptions options = options_of({"--shared", "--scenario", "transaction-values", "--nodes",
                                         "4", "--replication-factor", "2", "--partitions", "8",
                                         "--clients", "1", "--faults", "none", "--time", "15s"});
  check_fails_only_with({{"values: a mutation that fails is not reported"},
                         {"values: a placeholder has no expiry"},
                         {"values: a script finds one key in each run"},
                         {"values: a value that was not fetched counts as absent"}},
                        options, {.checker = "transaction-values"});
}

TEST_CASE("client scenarios: faults of requests to a busy node are reported", "[sim]") {
  const SimOptions options =
      options_of({"--shared", "--scenario", "long-scripts", "--partitions", "4", "--clients", "1",
                  "--faults", "none", "--time", "20s"});
  check_fails_only_with(
      {{"data: a busy primary is taken for lost"}, {"data: a withdrawn request runs"}}, options,
      {.checker = "long-scripts"});
}

TEST_CASE("client scenarios: a request that harms a second node is reported", "[sim]") {
  const SimOptions options =
      options_of({"--shared", "--scenario", "harmful-requests", "--partitions", "4", "--clients",
                  "1", "--faults", "none", "--time", "20s"});
  check_fails_only_with({{"busy: an accused request runs again"}}, options,
                        {.checker = "harmful-requests"});
}

TEST_CASE("client scenarios: a failover causes no error at the other nodes", "[sim]") {
  const SimOptions options =
      options_of({"--search", "--scenario", "failover", "--time", "20s", "--partitions", "4"});
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    const SimReport report = run_simulation(options, seed);
    INFO("seed " << seed << ": " << complaints_of(report));
    CHECK(report.passed());
    CHECK(std::accumulate(report.faults.begin(), report.faults.end(), uint64_t{0}) > 0);
  }
}

TEST_CASE("client scenarios: a failover causes no error in bundles", "[sim]") {
  const SimOptions options =
      options_of({"--search", "--scenario", "failover", "--time", "20s", "--partitions", "1",
                  "--nodes", "4", "--replication-factor", "3", "--clients", "1"});
  check_fails_only_with(
      {{"bundles: a change carries no earlier bundle", {.count = 60, .likely = 2}}}, options,
      {.checker = "failover"});
}

TEST_CASE("client scenarios: reads at ALL hide and repair damaged values", "[sim]") {
  const SimOptions options =
      small_cluster_with("damaged-values", {"--faults", "kill,cancel_wish", "--partitions", "2"});
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report));
  CHECK(report.passed());
  CHECK(report.reached.contains("data: a read finds replicas that differ"));
}

TEST_CASE("client scenarios: each reports a planted bug", "[sim]") {
  if (!kHasPlantedBugs) return;
  using Text = std::string;
  const auto [scenario, faults, partitions, bug] = GENERATE(table<Text, Text, Text, Text>({
      {"access-clocks", "kill", "1", "data: replicas never hear how keys are used"},
      {"bank", "long_cut", "1", "server: a failed WATCH does not spoil EXEC"},
      {"batched-reads", "kill", "8", "server: a batched read is repeated behind a later one"},
      {"damaged-values", "kill", "1", "data: the primary wins without a majority"},
      {"idempotent-producers", "kill", "1", "store: replicas forget iids"},
      {"min-replicas", "kill", "1", "data: a lost replica counts for min-replicas-to-write"},
      {"mixed-levels", "lead_alone", "1",
       "data: a write without effect is answered at the read level"},
      {"own-keys", "crash_at_write", "1", "data: a write is sent twice"},
      {"own-keys", "kill", "8", "data: a batched read overtakes a hint"},
      {"own-keys", "kill", "8", "server: a write overtakes a batched read"},
      {"pipelines", "crash_at_write", "1", "data: a write is sent twice"},
      {"queues", "kill", "2", "server: a blocked client relies on notifications"},
      {"queues", "none", "2", "server: a blocked client relies on polls"},
      {"quick-restarts", "clock_drift", "2", "data: a restart discards writes at ONE"},
      {"replicaof", "kill", "1", "store: a transaction is many batches"},
      {"replicaof", "kill", "4", "server: a transaction of the source is applied twice"},
      {"split-commands", "long_cut", "4", "server: a split write reports its first error"},
      {"streams", "crash_at_write", "1", "data: a write is sent twice"},
      {"transaction-lists", "crash_at_write", "1", "data: a write is sent twice"},
  }));
  INFO(scenario);
  SimOptions options = small_cluster_with(
      scenario, {"--faults", faults, "--partitions", partitions, "--plant", bug});
  if (scenario == "own-keys" || scenario == "split-commands") relax_order(options);
  CHECK(seed_that_finds(options, {.checker = scenario}, {.count = 60}));
}

TEST_CASE("client scenarios: values of every type survive crashes", "[sim]") {
  const SimReport report = run_simulation(
      small_cluster_with("value-types", {"--faults", "kill,long_cut", "--partitions", "4"}), 1);
  INFO(complaints_of(report));
  CHECK(report.passed());
  CHECK(report.reached.contains("sim: a value of some type becomes large"));
}

TEST_CASE("client scenarios: faults of record types are reported", "[sim]") {
  if (!kHasPlantedBugs) return;
  const std::string bug = GENERATE("types: the pieces of a Bloom filter lack its counts",
                                   "types: undo keeps the bits of a Bloom filter",
                                   "store: positional records are read from the live value");
  INFO(bug);
  const SimOptions options =
      small_cluster_with("value-types", {"--faults", "kill", "--partitions", "4", "--plant", bug});
  bool is_found = false;
  for (uint64_t seed = 1; seed <= 60 && !is_found; ++seed) {
    const SimReport report = run_simulation(options, seed);
    is_found = is_complaint_of(report, "copies") || is_complaint_of(report, "convergence");
  }
  CHECK(is_found);
}

TEST_CASE("client scenarios: a flush that recovery skips is reported", "[sim]") {
  if (!kHasPlantedBugs) return;
  check_fails_only_with({{"data: recovery skips a flush with a lower version", {.likely = 5}}},
                        small_cluster_with("flushes", {"--faults", "kill", "--partitions", "1"}),
                        {});
}

TEST_CASE("client scenarios: a batched read that skips a partition's quorum is reported", "[sim]") {
  if (!kHasPlantedBugs) return;
  const SimOptions options =
      small_cluster_with("batched-reads", {"--faults", "kill", "--partitions", "8", "--plant",
                                           "data: a batched read waits for one partition"});
  CHECK(seed_that_finds(options, {.checker = "replication"}, {.count = 20}));
}

TEST_CASE("client scenarios: faults of two-phase commit are reported at once", "[sim]") {
  if (!kHasPlantedBugs) return;
  const auto [bug, words] = GENERATE(table<std::string, std::string>({
      {"transactions: a batch is applied before its commit is on a quorum", "is applied before"},
      {"transactions: a read-only vote is not confirmed", "nor a confirmed epoch"},
      {"transactions: read locks end before the commit", "its prepare record"},
  }));
  INFO(bug);
  const SimOptions options = small_cluster_with(
      "transaction-lists", {"--faults", "kill", "--partitions", "4", "--plant", bug});
  CHECK(seed_that_finds(options, {.checker = "commits", .words = words}, {.count = 20}));
}

TEST_CASE("client scenarios: faults of local votes and early runs are reported", "[sim]") {
  if (!kHasPlantedBugs) return;
  const auto [bug, nodes, checker] = GENERATE(table<std::string, std::string, std::string>({
      {"transactions: a replica is stable before its own log", "3", "commits"},
      {"transactions: a replica is stable before the primary's log", "3", "commits"},
      {"transactions: two logs are a quorum of five", "5", "commits"},
      {"transactions: a local vote counts at ALL", "3", "commits"},
      {"transactions: an early run gives the reply", "3", "transaction-lists"},
  }));
  INFO(bug);
  const SimOptions options =
      options_of({"--search", "--scenario", "transaction-lists", "--time", "12s", "--clients", "1",
                  "--partitions", "4", "--nodes", nodes, "--replication-factor", nodes,
                  "--appendfsync", "always", "--faults", "slow_disk,slow_link", "--plant", bug});
  CHECK(seed_that_finds(options, {.checker = checker}, {.count = 20}));
}

TEST_CASE("client scenarios: a leaver that is dropped while it is down is reported", "[sim]") {
  if (!kHasPlantedBugs) return;
  const SimOptions options =
      small_cluster_with("ready-nodes", {"--faults", "leave_and_fail", "--partitions", "4",
                                         "--plant", "control: a leaver that is down is dropped"});
  CHECK(seed_that_finds(options, {.checker = "map changes", .words = "without a REMOVE"},
                        {.count = 60, .likely = 5}));
}

}  // namespace
}  // namespace quoris::sim
