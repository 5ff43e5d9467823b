// Nodes that all have the same seed list create one cluster, and never a second one.
#include <catch2/catch.hpp>

#include "tests/cluster/control/control_world.h"
#include "tests/fails_with.h"

namespace quoris::control::testing::seed_bootstrap_test {
namespace {

void list_all_as_seeds(ControlWorld& world) {
  std::vector<HostPort> seeds;
  for (size_t i = 0; i < world.size(); ++i) {
    seeds.push_back({.host = world.node(i).address(), .port = kClusterPort});
  }
  for (size_t i = 0; i < world.size(); ++i) {
    world.node(i).config.seeds = seeds;
    world.node(i).config.bootstraps_with_seeds = true;
  }
}

}  // namespace

TEST_CASE("seed bootstrap: no cluster is created until every seed has answered", "[control]") {
  fails_with("control: a seed that does not answer counts as empty");
  ControlWorld world(3);
  list_all_as_seeds(world);
  REQUIRE(world.node(0).start());
  REQUIRE(world.node(1).start());
  world.advance_ms(10'000);
  CHECK_FALSE(world.control(0).is_member());
  REQUIRE(world.node(2).start());
  world.until([&] { return world.is_settled(); }, 10'000, "one cluster");
}

TEST_CASE("seed bootstrap: a restarted seed does not vote for a second cluster", "[control]") {
  fails_with("control: a seed does not store its promise");
  ControlWorld world(2);
  list_all_as_seeds(world);
  world.network().set_quality({.latency_us = 20'000});
  world.start_all();
  world.until([&] { return world.control(0).is_member(); }, 10'000, "the first cluster");
  REQUIRE_FALSE(world.control(1).is_member());
  world.node(0).kill();
  world.node(1).kill();
  world.node(0).wipe();
  world.start_all();
  world.advance_ms(10'000);
  CHECK_FALSE(world.control(0).is_member());
  CHECK(world.node(0).has_logged("was replaced or lost its data"));
}

}  // namespace quoris::control::testing::seed_bootstrap_test
