// Members of older releases: how the search draws them, and which skipped gates they reveal.
#include <catch2/catch.hpp>
#include <map>

#include "sim/search/swarm.h"
#include "sim/upgrade/rolling_upgrade.h"
#include "tests/sim/runs.h"

namespace quoris::sim::upgrade_test {
namespace {

SimOptions upgrade_of(const std::string& scenarios, const std::string& release = "0.2.0") {
  return options_of({"--shared", "--upgrade-from", release, "--scenario", scenarios, "--faults",
                     "none", "--time", "10s", "--partitions", "4", "--replication-factor", "2",
                     "--clients", "1"});
}

void check_is_found(const char* bug, const std::string& scenario, std::string_view words) {
  if (!kHasPlantedBugs) return;
  SimOptions options = upgrade_of(scenario);
  options.plant = bug;
  CHECK(seed_that_finds(options, {.checker = "releases", .words = words}, {.count = 10}));
}

TEST_CASE("upgrade: some seeds draw an older release, and nothing else changes", "[sim]") {
  const SimOptions open = options_of({});
  const SimOptions never = options_of({"--upgrade-from", "none"});
  const SimOptions named = options_of({"--scenario", "bank"});
  std::map<const Release*, size_t> seeds;
  for (uint64_t seed = 1; seed <= 500; ++seed) {
    SimOptions drawn = draw_options(open, seed);
    ++seeds[std::exchange(drawn.upgrade_from, nullptr)];
    REQUIRE(describe_options(drawn) == describe_options(draw_options(never, seed)));
    REQUIRE(draw_options(named, seed).upgrade_from == nullptr);
  }
  for (const Release& release : older_releases()) CHECK(seeds[&release] > 5);
  CHECK(seeds[nullptr] > 375);
}

TEST_CASE("upgrade: the option is replayed, and refused where it cannot work", "[sim]") {
  using Words = std::vector<std::string>;
  CHECK(replay_command(options_of({"--upgrade-from", "0.3.0"}), 7) ==
        "quoris sim --seed 7 --search --split no --follower no --upgrade-from 0.3.0 --trace");
  CHECK_FALSE(parse_sim_options(Words{"--upgrade-from", "0.1.0"}));
  CHECK_FALSE(parse_sim_options(Words{"--upgrade-from", "0.3.0", "--alone"}));
  CHECK_FALSE(parse_sim_options(Words{"--upgrade-from", "0.3.0", "--scenario", "failover"}));
}

TEST_CASE("upgrade: new features are refused before it, and used after it", "[sim]") {
  const SimReport report = run_simulation(upgrade_of("value-types,write-ranks,mixed-levels"), 1);
  INFO(complaints_of(report));
  CHECK(report.passed());
  CHECK(report.excuse_counts.contains(Excuse::type_needs_upgrade));
  for (const std::string feature : {"health messages", "ordered messages", "shared tables",
                                    "write positions", "module types"}) {
    INFO(feature);
    CHECK(report.reached.contains("upgrade: " + feature + " begin"));
  }
}

TEST_CASE("upgrade: a feature may be off only until all nodes are upgraded", "[sim]") {
  constexpr uint64_t kEndUs = 8'000'000;
  for (const Release& release : older_releases()) {
    World world({.nodes = 2, .is_cluster = true, .shares_data = true, .settings = {}});
    FaultDriver faults(world, {.kinds = {}, .until_us = kEndUs});
    RollingUpgrade upgrade(world, faults, &release);
    upgrade.start(kEndUs / 2);
    world.start();
    CHECK_FALSE(upgrade.is_complete());
    world.queue().run_until(kEndUs);
    CHECK(upgrade.is_complete());
    CHECK(upgrade.may_lack(topology::Feature::module_types, 0) == (release.name == "0.2.0"));
    CHECK_FALSE(upgrade.may_lack(topology::Feature::module_types, kEndUs));
  }
}

TEST_CASE("upgrade: a primary accepts new types without a link to the upgraded member", "[sim]") {
  const SimOptions options =
      options_of({"--search", "--upgrade-from", "0.2.0", "--scenario", "value-types", "--faults",
                  "cut_pair", "--nodes", "3", "--clients", "1", "--time", "14s"});
  const SimReport report = run_simulation(options, 57);
  INFO(complaints_of(report));
  CHECK(report.passed());
}

TEST_CASE("upgrade: a restarted node does not refuse new types by its stale map", "[sim]") {
  const SimReport report = run_simulation(options_of({"--upgrade-from", "0.2.0"}), 54);
  INFO(complaints_of(report));
  CHECK(report.passed());
}

TEST_CASE("upgrade: health messages need their gate", "[sim]") {
  check_is_found("upgrade: an older member gets health messages", "none", "bus message 8");
}

TEST_CASE("upgrade: ordered messages need their gate", "[sim]") {
  check_is_found("upgrade: an older member gets ordered messages", "write-ranks",
                 "notification 20");
}

TEST_CASE("upgrade: selective lock steps need their gate", "[sim]") {
  check_is_found("upgrade: an older primary gets selective lock steps", "transaction-lists",
                 "batch step 5");
}

TEST_CASE("upgrade: write positions need their gate", "[sim]") {
  check_is_found("upgrade: an older primary is asked for write positions", "mixed-levels",
                 "request flag 1");
}

TEST_CASE("upgrade: rename mutations need their gate", "[sim]") {
  check_is_found("upgrade: an older member gets rename mutations", "renames", "mutation kind 17");
}

TEST_CASE("upgrade: module types need their gate", "[sim]") {
  check_is_found("upgrade: an older member gets module types", "value-types", "data format 7");
}

}  // namespace
}  // namespace quoris::sim::upgrade_test
