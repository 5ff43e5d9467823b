#include "view/change_costs.h"

#include <catch2/catch.hpp>

#include "cluster/topology/departures.h"
#include "tests/cluster/topology/test_cluster.h"
#include "view/failures.h"

namespace quoris::server {
namespace {

struct CostedCluster : topology::testing::TestCluster {
  CostedCluster(size_t nodes, uint8_t factor) : TestCluster(64, factor), details(nodes) {
    while (map.members.size() < nodes) join();
    settle();
    must(topology::SetSetting{.name = "data", .value = "shared"});
  }

  std::vector<member::MemberDetails> details;
};

}  // namespace

TEST_CASE("removal cost: the second removal counts the first, but not a leaving node", "[server]") {
  constexpr NodeNumber kEarlier{4};
  constexpr NodeNumber kLater{5};
  CostedCluster cluster(5, 3);
  const bool is_leaving = GENERATE(false, true);
  if (is_leaving) cluster.must(topology::mark_leaving(cluster.map, kEarlier).value());
  cluster.set_state(kEarlier, topology::MemberState::down);
  cluster.set_state(kLater, topology::MemberState::down);
  CHECK_FALSE(removal_cost(cluster.map, cluster.details, kEarlier));
  cluster.depart(kEarlier);
  const auto cost = removal_cost(cluster.map, cluster.details, kLater);
  REQUIRE(cost.has_value() == !is_leaving);
  if (cost) CHECK(cost->ends_with("of 64 partitions may lose acknowledged writes"));
}

TEST_CASE("plan warnings: the nodes whose share would exceed their maxmemory", "[server]") {
  CostedCluster cluster(4, 3);
  for (member::MemberDetails& details : cluster.details) {
    details.load = member::NodeLoad{.memory = 48'000, .maxmemory = 65'000};
  }
  const auto warnings = [&] {
    return plan_warnings(cluster.map, topology::make_plan(cluster.map), cluster.details);
  };
  cluster.details[1].load->maxmemory = 60'000;
  cluster.details[2].load->maxmemory = 0;
  CHECK(warnings().empty());
  cluster.depart(NodeNumber{4});
  REQUIRE(warnings().size() == 1);
  CHECK_THAT(warnings()[0], Catch::Contains(cluster.map.members[1].name) &&
                                Catch::Contains("64000 bytes, and its maxmemory is 60000"));
}

TEST_CASE("failures tolerated: a replica that is up but out of sync does not count", "[server]") {
  CostedCluster cluster(5, 5);
  for (member::MemberDetails& details : cluster.details) details.raft = "voter";
  member::ClusterView view;
  view.shared = &cluster.map;
  view.statuses.resize(5);
  CHECK(failures_tolerated(view, cluster.details) == 2);
  cluster.details[3].spare_replicas = 1;
  CHECK(failures_tolerated(view, cluster.details) == 1);
}

}  // namespace quoris::server
