// /health/ready in a cluster: not before the replicas are in sync, and without flapping.
#include "monitoring/readiness.h"

#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

bool is_node_ready(Members& members, size_t index) {
  return why_not_ready(members.machine(index).node().modules()).empty();
}

size_t intact_replicas(Members& members, size_t index) {
  const member::Replication& data = members.machine(index).node().shared_data()->replication();
  size_t count = 0;
  for (uint16_t i = 0; i < ThreeMembers::kPartitions; ++i) {
    const member::LocalReplica replica = data.replica(PartitionIndex{i});
    const NodeNumber self = members.world.node(index).member().number();
    if (replica.is_complete && topology::contains(replica.entry.replicas, self)) ++count;
  }
  return count;
}

// Moves take time only while there are keys.
void slow_moves_down(ThreeMembers& members) {
  REQUIRE(members.ask(0, {"SET", "k", "1"}) == "+OK\r\n");
  REQUIRE(members.ask(0, {"CONFIG", "SET", "rebalance-rate", "2"}) == "+OK\r\n");
  members.run(1'500);
}

}  // namespace

TEST_CASE("readiness: a node with an empty disk is ready when all replicas have come", "[server]") {
  ThreeMembers members;
  const std::string name = members.world.node(2).member().name();
  members.kill(2);
  // While the dead member is listed, the newcomer also waits for that member's replacement.
  if (GENERATE(true, false)) {
    REQUIRE(members.run_until([&] { return has(members.ask(0, {"NODES"}), "DOWN"); }));
    REQUIRE(members.ask(0, {"CLUSTER", "REMOVE", name}) == "+OK\r\n");
    REQUIRE(members.run_until([&] { return members.is_settled("2"); }));
  }
  slow_moves_down(members);
  const bool is_paused = GENERATE(false, true);
  if (is_paused) REQUIRE(members.ask(0, {"CLUSTER", "REBALANCE", "PAUSE"}) == "+OK\r\n");
  members.world.node(2).wipe();
  members.machine(2).disk().wipe();
  static_cast<void>(members.begin_life(2));
  if (is_paused) {
    REQUIRE(members.run_until([&] { return members.world.node(2).member().has_lease(); }));
    CHECK_FALSE(members.run_until([&] { return is_node_ready(members, 2); }, 500));
    REQUIRE(members.ask(0, {"CLUSTER", "REBALANCE", "RESUME"}) == "+OK\r\n");
  }
  REQUIRE(members.run_until([&] { return is_node_ready(members, 2); }, 30'000));
  CHECK(intact_replicas(members, 2) == ThreeMembers::kPartitions);
}

TEST_CASE("readiness: a restarted member waits for the replicas that are due to it", "[server]") {
  fails_with("member: a node is ready before its replicas arrive");
  ThreeMembers members;
  members.set_factor("2");
  REQUIRE(members.ask(0, {"CLUSTER", "REBALANCE", "PAUSE"}) == "+OK\r\n");
  REQUIRE(members.ask(0, {"CONFIG", "SET", "replication-factor", "3"}) == "+OK\r\n");
  members.kill(2);
  REQUIRE(members.begin_life(2));
  REQUIRE_FALSE(members.run_until([&] { return is_node_ready(members, 2); }, 3'000));
  REQUIRE(members.ask(0, {"CLUSTER", "REBALANCE", "RESUME"}) == "+OK\r\n");
  REQUIRE(members.run_until([&] { return is_node_ready(members, 2); }));
  CHECK(intact_replicas(members, 2) == ThreeMembers::kPartitions);
}

TEST_CASE("readiness: the others stay ready through a failover and a restart", "[server]") {
  ThreeMembers members;
  members.run(300);
  const size_t lost = members.world.leader();
  const auto flaps = [&] {
    return !is_node_ready(members, (lost + 1) % 3) || !is_node_ready(members, (lost + 2) % 3);
  };
  members.kill(lost);
  CHECK_FALSE(members.run_until(flaps, 3'000));
  REQUIRE(members.begin_life(lost));
  CHECK_FALSE(is_node_ready(members, lost));
  REQUIRE(members.run_until([&] { return flaps() || is_node_ready(members, lost); }));
  CHECK_FALSE(members.run_until(flaps, 2'500));
  CHECK(is_node_ready(members, lost));
}

TEST_CASE("readiness: nodes stay ready while rebalancing brings them more replicas", "[server]") {
  ThreeMembers members;
  members.set_factor("1");
  slow_moves_down(members);
  REQUIRE(members.ask(0, {"CONFIG", "SET", "replication-factor", "3"}) == "+OK\r\n");
  const auto flaps = [&] {
    return !is_node_ready(members, 0) || !is_node_ready(members, 1) || !is_node_ready(members, 2);
  };
  CHECK_FALSE(members.run_until(flaps, 3'000));
}

TEST_CASE("readiness: a node that is cut off is not ready until it is back in sync", "[server]") {
  ThreeMembers members;
  members.world.isolate(2);
  members.run(3'000);
  CHECK(why_not_ready(members.machine(2).node().modules()) ==
        "this node cannot reach a majority of the cluster");
  members.world.mend();
  CHECK(members.run_until([&] { return is_node_ready(members, 2); }));
}

}  // namespace quoris::server
