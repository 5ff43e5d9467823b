// The scenario `indexes` passes, and each of its checks finds a planted bug.
#include "search/memory_account.h"
#include "tests/sim/runs.h"

namespace quoris::sim::indexes_test {
namespace {

SimOptions three_nodes(const std::string& layout, const std::string& value,
                       const std::string& faults = "none") {
  return options_of({"--search", "--scenario", "indexes", "--nodes", "3", "--time", "10s",
                     "--faults", faults, layout, value});
}

constexpr SeedRange kSeeds{.likely = 3};

TEST_CASE("indexes: an index that differs from its keys is noticed", "[sim]") {
  check_fails_only_with({{"search: a renamed key keeps its document", kSeeds},
                         {"search: a restored key is not indexed", kSeeds},
                         {"search: the partitions of a split are not watched", kSeeds}},
                        three_nodes("--split", "command"), {.checker = "index-contents"});
}

TEST_CASE("indexes: an incomplete query is noticed", "[sim]") {
  check_fails_only_with({{"search: a query does not wait for a build", kSeeds}},
                        three_nodes("--partitions", "1", "kill"),
                        {.checker = "indexes", .words = "not linearizable"});
}

TEST_CASE("indexes: a query that shows half a transaction is noticed", "[sim]") {
  check_fails_only_with({{"search: a part ignores newer batches", kSeeds}},
                        three_nodes("--partitions", "4"),
                        {.checker = "indexes", .words = "half a transaction"});
}

TEST_CASE("indexes: an index that fails for memory gives no wrong answer, and returns", "[sim]") {
  SimOptions options = three_nodes("--partitions", "4");
  options.has_fault_points = true;
  options.favoured_fault_points = {search::kIndexRefusalPoint};
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report));
  CHECK(report.passed());
  CHECK(report.reached.contains(search::kIndexRefusalPoint));
}

TEST_CASE("indexes: green means that a query succeeds through every node", "[sim]") {
  const auto [scenario, partitions] = GENERATE(table<std::string, std::string>({
      {"platform-index-failure", "4"},
      {"platform-index-lag", "1"},
  }));
  check_fails_only_with(
      {{.name = "verdict: it ignores indexes"}},
      options_of({"--search", "--scenario", scenario, "--nodes", "3", "--partitions", partitions,
                  "--time", "10s", "--faults", "none"}),
      {.checker = "platform", .words = "green, but a query"});
}

}  // namespace
}  // namespace quoris::sim::indexes_test
