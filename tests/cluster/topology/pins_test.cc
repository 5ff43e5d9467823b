#include "cluster/topology/pins.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <set>

#include "tests/cluster/topology/test_cluster.h"
#include "tests/fails_with.h"

namespace quoris::topology::testing {
namespace {

// Six nodes, and a partition that has no replica on the sequencer's node.
struct PinCluster : TestCluster {
  explicit PinCluster(const std::string& racks = "aaaaaa")
      : TestCluster(32, 3, newcomer(1, racks.substr(0, 1))) {
    for (const char rack : racks.substr(1)) join(std::string(1, rack));
    settle();
    wanted = map.partitions[0].replicas;
    while (contains(entry().replicas, wanted.front())) {
      remote = static_cast<PartitionIndex>(raw(remote) + 1);
    }
  }

  [[nodiscard]] const Partition& entry() const { return *map.find(remote); }

  void pin(const std::vector<NodeNumber>& replicas) {
    must(SetSetting{.name = std::string(kPinsSetting), .value = encode_pins({{remote, replicas}})});
  }

  std::vector<NodeNumber> wanted;
  PartitionIndex remote{0};
};

TEST_CASE("pins: only the pinned partition moves, and it stays when nodes join", "[topology]") {
  PinCluster cluster;
  CHECK(choose_pinned_replicas(cluster.map, cluster.remote, cluster.wanted) == cluster.wanted);
  cluster.pin(cluster.wanted);
  CHECK(make_plan(cluster.map).moves.size() == 1);
  for (int i = 0; i < 6; ++i) cluster.join("a");
  cluster.settle_with_data(4);
  CHECK(cluster.entry().replicas == cluster.wanted);
}

TEST_CASE("pins: a pin never reduces the number of racks", "[topology]") {
  fails_with("pins: racks are ignored");
  PinCluster cluster("aabbcc");
  const auto chosen = choose_pinned_replicas(cluster.map, cluster.remote, nodes({1, 2, 3}));
  std::set<std::string> racks;
  for (const NodeNumber one : chosen.value_or(nodes({}))) racks.insert(cluster.map.find(one)->rack);
  CHECK(racks.size() == 3);
  cluster.pin(nodes({1, 2, 3}));
  CHECK(make_plan(cluster.map).is_settled());
}

TEST_CASE("pins: a pin gives way to the cluster's other needs", "[topology]") {
  PinCluster cluster;
  cluster.pin(cluster.wanted);
  REQUIRE(valid_pins(cluster.map).size() == 1);
  const NodeNumber first = cluster.wanted.front();
  SECTION("a node leaves") { cluster.depart(first); }
  SECTION("a new replica's node is down") { cluster.set_state(first, MemberState::down); }
  SECTION("the replication factor changes") { cluster.must(SetReplicationFactor{.wanted = 2}); }
  SECTION("two of its nodes share a host") {
    ++cluster.map.find(first)->addresses.cluster_port;
    cluster.map.find(first)->addresses.host = cluster.map.find(cluster.wanted[1])->addresses.host;
  }
  SECTION("the setting is malformed") {
    cluster.must(SetSetting{.name = std::string(kPinsSetting), .value = "x"});
  }
  CHECK(valid_pins(cluster.map).empty());
}

TEST_CASE("pins: a pin to the current replicas cancels the move", "[topology]") {
  PinCluster cluster;
  const std::vector<NodeNumber> before = cluster.entry().replicas;
  cluster.pin(cluster.wanted);
  cluster.must(BeginMoves{.steps = make_plan(cluster.map).moves});
  cluster.pin(before);
  cluster.settle_with_data(4);
  CHECK(cluster.entry().replicas == before);
  CHECK(cluster.most_at_once == 0);
}

}  // namespace
}  // namespace quoris::topology::testing
