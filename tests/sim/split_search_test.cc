// The split in the search: which seeds draw it, and a few whole runs.
#include <catch2/catch.hpp>
#include <map>

#include "sim/search/swarm.h"
#include "tests/sim/runs.h"

namespace quoris::sim::split_search_test {

using Arguments = std::vector<std::string>;

TEST_CASE("split search: about one seed in six splits", "[sim]") {
  const SimOptions open = parse_sim_options({}).value();
  const SimOptions fixed = parse_sim_options(Arguments{"--partitions", "4"}).value();
  std::map<SplitMode, size_t> seeds;
  for (uint64_t seed = 1; seed <= 600; ++seed) {
    ++seeds[draw_options(open, seed).split];
    REQUIRE(draw_options(fixed, seed).split == SplitMode::no);
  }
  CHECK(seeds.size() == kSplitModeNames.size());
  const size_t splitting = seeds[SplitMode::command] + seeds[SplitMode::automatic];
  CHECK(splitting > 70);
  CHECK(splitting < 130);
  CHECK_FALSE(parse_sim_options(
      Arguments{"--split", "auto", "--upgrade-from", std::string(previous_release().name)}));
  CHECK_FALSE(parse_sim_options(Arguments{"--split", "auto", "--partitions", "1"}));
  CHECK_FALSE(parse_sim_options(Arguments{"--split", "auto", "--alone"}));
}

TEST_CASE("split search: a cluster splits under load, by command and by a join", "[sim]") {
  const auto [how, faults] = GENERATE(table<std::string, std::string>(
      {{"command", "none"}, {"command", "kill,power_cut"}, {"auto", "join"}}));
  const SimOptions options =
      options_of({"--shared", "--split", how, "--faults", faults, "--partitions", "4", "--clients",
                  "1", "--time", "12s", "--scenario", "bank"});
  const SimReport report = run_simulation(options, 1);
  INFO(complaints_of(report) << "\n" << replay_command(options, 1));
  CHECK(report.passed());
  CHECK(report.reached.contains("split: the map splits"));
}

TEST_CASE("split search: some sharded runs have key groups", "[sim]") {
  const SimOptions open = parse_sim_options({}).value();
  std::map<SplitMode, size_t> seeds;
  for (uint64_t seed = 1; seed <= 600; ++seed) {
    const SimOptions drawn = draw_options(open, seed);
    if (!drawn.key_layout.has_groups()) continue;
    ++seeds[drawn.split];
  }
  CHECK(seeds[SplitMode::no] > 10);
  CHECK(seeds[SplitMode::command] + seeds[SplitMode::automatic] > 10);
}

TEST_CASE("split search: a key outside its group's partition is noticed", "[sim]") {
  check_fails_only_with({{"data: transactions and hints ignore key groups"}},
                        options_of({"--shared", "--key-groups", "yes", "--split", "command",
                                    "--faults", "none", "--partitions", "4", "--clients", "1",
                                    "--time", "10s", "--scenario", "transaction-transfers"}),
                        {});
}

}  // namespace quoris::sim::split_search_test
