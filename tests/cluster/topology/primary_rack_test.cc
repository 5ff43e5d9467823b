#include "cluster/topology/primary_rack.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <random>

#include "tests/cluster/topology/located_cluster.h"

namespace quoris::topology {
namespace primary_rack_test {
namespace {

using testing::LocatedCluster;
using testing::node;

void prefer(LocatedCluster& cluster, const std::string& rack) {
  cluster.must(SetSetting{.name = std::string(kPrimaryRackSetting), .value = rack});
}

auto led_by(const LocatedCluster& cluster, uint16_t number) {
  return std::ranges::count_if(cluster.map.partitions, [=](const Partition& partition) {
    return partition.primary.node == node(number);
  });
}

TEST_CASE("primary rack: its members share the primaries, lose them and get them back",
          "[topology]") {
  LocatedCluster cluster({.racks = "abcc", .factor = 4});
  prefer(cluster, "c");
  cluster.settle_with_data(4);
  CHECK(led_by(cluster, 3) + led_by(cluster, 4) == 32);
  CHECK(std::min(led_by(cluster, 3), led_by(cluster, 4)) >= 12);

  cluster.set_state(node(3), MemberState::down);
  cluster.fail_over();
  CHECK(led_by(cluster, 4) == 32);
  cluster.set_state(node(4), MemberState::down);
  cluster.fail_over();
  cluster.settle_with_data(4);
  CHECK(led_by(cluster, 1) == 16);

  cluster.set_state(node(3), MemberState::up);
  cluster.settle_with_data(4);
  CHECK(led_by(cluster, 3) == 32);
  prefer(cluster, "");
  cluster.settle_with_data(4);
  CHECK(led_by(cluster, 3) <= 13);
}

TEST_CASE("primary rack: in any layout it leads what it holds, and no replica moves",
          "[topology]") {
  std::mt19937 random(1);
  for (int round = 0; round < 40; ++round) {
    LocatedCluster::Layout layout = testing::random_layout(random);
    layout.partitions = round % 2 == 0 ? 1 : 16;
    CAPTURE(layout.racks, layout.hosts, layout.factor, layout.partitions);
    LocatedCluster cluster(layout);
    prefer(cluster, "a");
    CHECK(make_plan(cluster.map).moves.empty());
    cluster.settle_with_data(3);
    const auto is_in_rack = [&](NodeNumber one) { return cluster.map.find(one)->rack == "a"; };
    for (const Partition& partition : cluster.map.partitions) {
      CHECK(is_in_rack(partition.primary.node) ==
            std::ranges::any_of(partition.replicas, is_in_rack));
    }
  }
}

}  // namespace
}  // namespace primary_rack_test
}  // namespace quoris::topology
