#include "cluster/control/bootstrap/vacant_seeds.h"

#include <catch2/catch.hpp>

#include "cluster/topology/healing.h"
#include "tests/cluster/control/control_world.h"
#include "tests/fails_with.h"

namespace quoris::control::testing::vacant_seeds_test {
namespace {

// Five nodes, whose two seeds have died and were forgotten.
struct ForgottenSeeds {
  ForgottenSeeds() {
    const std::vector<HostPort> seeds = world.node(2).config.seeds;
    for (size_t i = 0; i < world.size(); ++i) {
      StartConfig& config = world.node(i).config;
      config.seeds = seeds;
      config.bootstraps_with_seeds = true;
      config.partitions = 2;
    }
    world.start_all();
    world.until([this] { return world.is_settled() && world.voters() == 5; }, 15'000, "settled");
    for (const size_t seed : {0, 1}) forget_seed(seed);
  }

  const topology::ClusterMap& map() { return world.control(2).map(); }

  void forget_seed(size_t index) {
    const NodeNumber number = world.control(index).number();
    world.node(index).kill();
    world.until([&] { return map().find(number)->state == topology::MemberState::down; }, 10'000,
                "down");
    const topology::Member& member = *map().find(number);
    for (const auto& change : {forget(map(), member).front(), vacate(map(), member).back()}) {
      world.control(2).propose(change, [](const ProposalResult& /*result*/) {});
    }
    world.until([&] { return map().find(number) == nullptr; }, 10'000, "forgotten");
    world.advance_ms(1'000);
  }

  ControlWorld world{5};
};

}  // namespace

TEST_CASE("vacant seeds: forgotten seeds that return empty create no cluster", "[control]") {
  fails_with("loss: forgotten seeds are not called");
  ForgottenSeeds cluster;
  for (const size_t seed : {0, 1}) {
    cluster.world.node(seed).wipe();
    REQUIRE(cluster.world.node(seed).start());
  }
  cluster.world.advance_ms(15'000);
  CHECK_FALSE(cluster.world.control(0).is_member());
  CHECK(cluster.world.node(0).has_logged("belongs to an existing cluster"));
  CHECK_FALSE(cluster.world.node(2).has_logged(bus::kNobodysIdentity));
}

TEST_CASE("vacant seeds: a member without a leader still keeps them from creating a cluster",
          "[control]") {
  fails_with("loss: a link to an empty seed ends the calls that stop it");
  const bool restarts = GENERATE(false, true);
  CAPTURE(restarts);
  ForgottenSeeds cluster;
  for (const size_t lost : {3, 4}) cluster.world.node(lost).kill();
  if (restarts) {
    cluster.world.node(2).kill();
    REQUIRE(cluster.world.node(2).start());
  }
  cluster.world.advance_ms(6'000);
  for (const size_t seed : {0, 1}) {
    cluster.world.node(seed).lines.clear();
    cluster.world.node(seed).wipe();
    REQUIRE(cluster.world.node(seed).start());
  }
  cluster.world.advance_ms(30'000);
  for (const size_t seed : {0, 1}) {
    CHECK_FALSE(cluster.world.node(seed).has_logged("created the new cluster"));
  }
  CHECK(cluster.world.node(0).has_logged("belongs to an existing cluster"));
}

TEST_CASE("vacant seeds: a member's other name is called again only after it has gone",
          "[control]") {
  topology::ClusterMap map = ForgottenSeeds().map();
  VacantSeeds seeds;
  seeds.configure({{.host = "alias", .port = 1}});
  CHECK(seeds.update(map).size() == 1);
  bus::RefusalReport report;
  report.address = "alias:1";
  report.began_here = true;
  CHECK_FALSE(seeds.on_refused(map, report));
  report.node.identity = map.members.back().identity;
  CHECK(seeds.on_refused(map, report));
  CHECK(seeds.update(map).empty());
  map.members.pop_back();
  CHECK(seeds.update(map).size() == 1);
}

}  // namespace quoris::control::testing::vacant_seeds_test
