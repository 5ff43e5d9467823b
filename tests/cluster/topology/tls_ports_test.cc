#include "cluster/topology/tls_ports.h"

#include <catch2/catch.hpp>

#include "tests/cluster/topology/test_cluster.h"

namespace quoris::topology {
namespace {

using testing::node;
using testing::TestCluster;

}  // namespace

TEST_CASE("tls ports: a client is told of a member's port that it can use", "[topology]") {
  TestCluster cluster(8, 1);
  cluster.join();
  const auto told = [&](uint16_t number, bool speaks_tls) {
    return client_port(cluster.map, *cluster.map.find(node(number)), speaks_tls);
  };
  CHECK(told(1, true) == 7001);
  cluster.must(tls_port_is(node(1), 6380));
  CHECK(tls_port_of(cluster.map, node(1)) == 6380);
  CHECK(told(1, true) == 6380);
  CHECK(told(1, false) == 7001);
  CHECK(told(2, true) == 7001);
  cluster.must(tls_port_is(node(1), 0));
  CHECK(told(1, true) == 7001);
  CHECK(cluster.map.settings.empty());
}

TEST_CASE("tls ports: a value that is no port counts for none", "[topology]") {
  TestCluster cluster(8, 1);
  for (const char* value : {"", "x", "65536", "-1"}) {
    cluster.must(SetSetting{.name = tls_port_is(node(1), 1).name, .value = value});
    CHECK(tls_port_of(cluster.map, node(1)) == 0);
  }
}

TEST_CASE("tls ports: that of a member goes with it", "[topology]") {
  TestCluster cluster(8, 1);
  cluster.join();
  for (const NodeNumber number : testing::nodes({1, 2})) cluster.must(tls_port_is(number, 6380));
  CHECK(forget_former_members(cluster.map, KeyLifetime::member).empty());
  cluster.depart(node(2));
  cluster.settle();
  for (const MapChange& change : forget_former_members(cluster.map, KeyLifetime::member))
    cluster.must(change);
  CHECK(tls_port_of(cluster.map, node(2)) == 0);
  CHECK(tls_port_of(cluster.map, node(1)) == 6380);
}

}  // namespace quoris::topology
