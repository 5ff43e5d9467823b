#include "cluster/topology/client_master.h"

#include <catch2/catch.hpp>

#include "tests/cluster/topology/test_cluster.h"

namespace quoris::topology::client_master_test {
namespace {

using testing::node;

class SharedTrio : public testing::TestCluster {
 public:
  explicit SharedTrio(uint16_t partitions) : TestCluster(partitions, 3) {
    join();
    join();
    must(SetSetting{.name = std::string(kDataSetting), .value = std::string(kSharedData)});
  }

  void set_state(uint16_t number, MemberState state) { map.find(node(number))->state = state; }
};

}  // namespace

TEST_CASE("client master: the recorded member stays while it is up", "[topology]") {
  SharedTrio cluster(8);
  CHECK(client_master(cluster.map) == node(1));
  CHECK_FALSE(record_client_master(cluster.map, node(1)));
  cluster.must(record_client_master(cluster.map, node(3)).value());
  CHECK(client_master(cluster.map) == node(3));
  for (const MemberState state : {MemberState::down, MemberState::stale, MemberState::leaving}) {
    cluster.set_state(3, state);
    CHECK(client_master(cluster.map) == node(1));
  }
  cluster.set_state(1, MemberState::down);
  cluster.set_state(2, MemberState::stale);
  CHECK(client_master(cluster.map) == node(3));
}

TEST_CASE("client master: a record that names no member is replaced", "[topology]") {
  SharedTrio cluster(8);
  for (const char* value : {"9", "99999999", "x"}) {
    cluster.must(SetSetting{.name = "client-master", .value = value});
    CHECK(client_master(cluster.map) == node(1));
    CHECK(record_client_master(cluster.map, node(1)));
  }
}

TEST_CASE("client master: with one partition it is the primary", "[topology]") {
  SharedTrio cluster(1);
  cluster.map.partitions[0].primary.node = node(2);
  CHECK(client_master(cluster.map) == node(2));
  CHECK_FALSE(record_client_master(cluster.map, node(2)));
}

}  // namespace quoris::topology::client_master_test
