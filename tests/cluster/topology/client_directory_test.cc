#include "cluster/topology/client_directory.h"

#include <catch2/catch.hpp>
#include <set>

#include "cluster/topology/degraded.h"
#include "tests/cluster/topology/test_cluster.h"

namespace quoris::topology {
namespace {

using testing::node;
using testing::TestCluster;

constexpr SlotsPorts kPlainPorts{.master = 7101, .replica = 7201};

// Three members. The first two have announced plain slots ports.
struct TwoWithSlotsPorts : TestCluster {
  TwoWithSlotsPorts() : TestCluster(16, 3) {
    join();
    join();
    settle();
    for (const NodeNumber number : testing::nodes({1, 2})) {
      must(announce_slots_ports(number, kPlainPorts));
    }
  }

  [[nodiscard]] const Member& member_at(uint16_t number) const { return *map.find(node(number)); }

  [[nodiscard]] std::set<NodeNumber> masters(const ClientDirectory& directory) const {
    std::set<NodeNumber> all;
    for (size_t i = 0; i < map.partitions.size(); ++i) {
      all.insert(directory.master_of(static_cast<PartitionIndex>(i)));
    }
    return all;
  }
};

}  // namespace

TEST_CASE("client directory: all nodes choose the same proxy for a primary without a slots port",
          "[topology]") {
  const TwoWithSlotsPorts cluster;
  const ClientDirectory usual(cluster.map, node(1), false, std::nullopt);
  CHECK(cluster.masters(usual) == std::set{node(1), node(2), node(3)});
  CHECK(usual.master_port(cluster.member_at(2)) == 7001);
  CHECK(usual.replica_port(cluster.member_at(2)) == 0);
  const ClientDirectory first(cluster.map, node(1), false, kPlainPorts);
  const ClientDirectory second(cluster.map, node(2), false, kPlainPorts);
  CHECK(cluster.masters(first) == std::set{node(1), node(2)});
  for (uint16_t i = 0; i < 16; ++i) {
    CHECK(first.master_of(PartitionIndex{i}) == second.master_of(PartitionIndex{i}));
  }
}

TEST_CASE("client directory: a node's own port counts before the map has it", "[topology]") {
  const TwoWithSlotsPorts cluster;
  const ClientDirectory tls(cluster.map, node(3), true, SlotsPorts{.tls_master = 7301});
  CHECK(cluster.masters(tls) == std::set{node(3)});
  CHECK(tls.master_port(cluster.member_at(3)) == 7301);
  CHECK(tls.master_port(cluster.member_at(1)) == 0);
}

TEST_CASE("client directory: a degraded member is not offered for replica reads", "[topology]") {
  TwoWithSlotsPorts cluster;
  const ClientDirectory directory(cluster.map, node(1), false, kPlainPorts);
  CHECK(directory.replica_port(cluster.member_at(2)) == 7201);
  cluster.must(mark_degraded(node(2), Degradation::slow));
  CHECK(directory.replica_port(cluster.member_at(2)) == 0);
  CHECK(directory.master_port(cluster.member_at(2)) == 7101);
}

TEST_CASE("slots ports: a malformed word is no port", "[topology]") {
  TwoWithSlotsPorts cluster;
  CHECK(slots_ports_of(cluster.map, cluster.member_at(2)) == kPlainPorts);
  cluster.must(SetSetting{.name = announce_slots_ports(node(1), {}).name, .value = "1 x 65536"});
  CHECK(slots_ports_of(cluster.map, cluster.member_at(1)) == SlotsPorts{.master = 1});
}

TEST_CASE("slots ports: those of a former member are forgotten", "[topology]") {
  TwoWithSlotsPorts cluster;
  CHECK(forget_former_members(cluster.map, KeyLifetime::member).empty());
  cluster.must(announce_slots_ports(node(9), kPlainPorts));
  CHECK(forget_former_members(cluster.map, KeyLifetime::member).size() == 1);
}

}  // namespace quoris::topology
