// Replica sets that are large, grow, move or lose a member: docs/internals/protocol.md.
#include <catch2/catch.hpp>

#include "sim/cluster_looks.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::replica_sets_test {
namespace {

const topology::Partition& partition_of_x(ScriptedCluster& cluster) {
  return entry_in(*newest_map(cluster.world()), cluster.partition_epoch("x").partition);
}

TEST_CASE("replica sets: a write survives the loss of two replicas of five", "[sim][stories]") {
  tell("data: one copy decides a takeover", [] {
    ScriptedCluster cluster(
        {.replicas = {{"x", {kPrimaryX, kPrimaryY, kSequencer, kReplica1, kReplica2}}}});
    Connection& client = cluster.connect();
    cluster.hold<data::Change>(kPrimaryX, kReplicas);
    client.expect("SET x new", "OK");
    // The only survivor that has the write reports last.
    const Hold& report = cluster.hold<data::PositionReport>(kSequencer, {kReplica1});
    for (const Role node : {kPrimaryX, kPrimaryY}) cluster.world().machine(node).kill();
    cluster.set_primary("x", kReplica1);
    cluster.release(report);
    return client.ask("GET x") == "new";
  });
}

TEST_CASE("replica sets: one replica grows to three although its node restarts", "[sim][stories]") {
  ScriptedCluster cluster({.replicas = {{"x", {kPrimaryX}}}, .replication_factor = 1});
  REQUIRE(partition_of_x(cluster).replicas.size() == 1);
  Connection& client = cluster.connect();
  client.expect("INCR x", "1");
  client.expect("CONFIG SET replication-factor 3", "OK");
  const Hold& resync = cluster.hold<data::InSync>(kPrimaryX, {kReplica2});
  cluster.begin_move("x", {kPrimaryX, kReplica1, kReplica2});
  cluster.await(resync);
  client.expect("INCR x", "2");
  REQUIRE(partition_of_x(cluster).is_moving());
  cluster.world().machine(kPrimaryX).kill();
  cluster.release(resync);
  cluster.start(kPrimaryX);
  cluster.run_until("three replicas", [&] { return partition_of_x(cluster).replicas.size() == 3; });
  cluster.kill({kPrimaryX});
  CHECK(client.ask("INCR x") == "3");
}

TEST_CASE("replica sets: a move fails no write at ALL, and no command behind it",
          "[sim][stories]") {
  const Role primary = GENERATE(kPrimaryX, kCoordinator);
  ScriptedCluster cluster;
  Connection& client = cluster.connect(kReplica1);
  client.expect("CONSISTENCY READ QUORUM WRITE ALL", "OK");
  // A move begins an epoch, so the first write meets a replica that is not in sync yet.
  const Hold& report = cluster.hold<data::PositionReport>(kReplica2, {kPrimaryX});
  const Hold& resync = cluster.hold<data::InSync>(kPrimaryX, {kPrimaryY});
  cluster.begin_move("x", {primary, kSequencer, kPrimaryY});
  client.send_pipeline({"INCR x", "GET x"});
  CHECK_FALSE(client.has_reply());
  cluster.release(report);
  CHECK(client.replies() == "1, 1");
  // The second write is still open when the move can end.
  const Hold& change = cluster.hold<data::Change>(kPrimaryX, {kReplica2});
  client.send_pipeline({"INCR x", "GET x"});
  REQUIRE(partition_of_x(cluster).is_moving());
  cluster.release(resync);
  cluster.release(change);
  CHECK(client.replies() == "2, 2");
  const NodeNumber added = cluster.world().machine(kPrimaryY).member()->number();
  cluster.run_until("the move",
                    [&] { return topology::contains(partition_of_x(cluster).replicas, added); });
  CHECK(client.ask("INCR x") == "3");
}

TEST_CASE("replica sets: hints outlast a removed primary, and revive no deleted key",
          "[sim][stories]") {
  tell("data: removals are not remembered", [] {
    ScriptedCluster cluster({.needs_hints = true});
    World& world = cluster.world();
    const std::string name = member_of(world.machine(kPrimaryX), *newest_map(world))->name;
    Connection& client = cluster.connect();
    Connection& isolated = cluster.connect(kPrimaryY);
    client.expect("SET x old", "OK");
    cluster.with_network_partition({kPrimaryY}, [&] {
      cluster.run(1'500);
      isolated.expect("CONSISTENCY ANY SET x hinted", "OK");
      isolated.expect("CONSISTENCY ANY SET a hinted", "OK");
      cluster.run();
      client.expect("DEL x", "1");
      cluster.kill({kPrimaryX});
      client.expect("CLUSTER REMOVE " + name, "OK");
    });
    const auto& hints = hint_delivery_of(world.machine(kPrimaryY))->hints();
    REQUIRE(hints.size() == 2);
    cluster.run_until("the handoff", [&] { return hints.size() == 0; });
    return client.ask("MGET x a") == "nil hinted";
  });
}

}  // namespace
}  // namespace quoris::sim::stories::replica_sets_test
