// A new cluster: the founder's wait, bootstrap-expect, and strangers at a node's address.
#include "cluster/topology/formation.h"

#include <catch2/catch.hpp>

#include "monitoring/readiness.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

constexpr std::string_view kIsForming = "-LOADING the cluster is forming";

// Nodes of which the first founds a cluster as the program does.
class NewCluster : public Members {
 public:
  NewCluster(size_t nodes, std::string expected) : Members(nodes, 8) {
    world.node(0).config.settings = {topology::forming_marker(),
                                     {.name = "bootstrap-expect", .value = std::move(expected)}};
    REQUIRE(begin_life(0));
  }

  void join(size_t index) { static_cast<void>(begin_life(index)); }

  bool form_of_three() {
    join(1);
    join(2);
    return run_until([this] { return is_ready(0) && is_ready(1) && is_ready(2); });
  }

  bool is_ready(size_t index) { return why_not_ready(machine(index).node().modules()).empty(); }

  void lose_disk(size_t index) {
    kill(index);
    world.node(index).wipe();
    machine(index).disk().wipe();
  }

  // The founder loses its disk, and creates a second cluster while it is cut off from the first.
  void serve_beside_own_cluster() {
    REQUIRE(form_of_three());
    lose_disk(0);
    world.isolate(0);
    REQUIRE(begin_life(0));
    REQUIRE(run_until([this] { return ask(0, {"SET", "k", "1"}) == "+OK\r\n"; }));
  }

  void meet_own_cluster() {
    world.mend();
    REQUIRE(run_until([this] { return world.node(0).has_logged("Refused by"); }));
    run(100);
  }
};

}  // namespace

TEST_CASE("formation: commands wait through the founder's wait, in their order", "[server]") {
  NewCluster cluster(1, "1");
  DurableMachine& founder = cluster.machine(0);
  DurableMachine::Client client = founder.connect();
  DurableMachine::Client wrapping = founder.connect();
  CHECK(founder.at_once(client, {"PING"}) == "+PONG\r\n");
  CHECK(founder.at_once(client, {"SET", "k", "1"}).empty());
  CHECK(founder.at_once(client, {"INCR", "k"}).empty());
  CHECK(founder.at_once(wrapping, {"CONSISTENCY", "ONE", "GET", "other"}).empty());
  // The end of a pause does not let them through.
  CHECK(founder.ask({"CLIENT", "UNPAUSE"}) == "+OK\r\n");
  cluster.run(2'000);
  CHECK(client.received().empty());
  CHECK_FALSE(cluster.is_ready(0));
  cluster.run(1'000);
  CHECK(client.received() == "+OK\r\n:2\r\n");
  CHECK(wrapping.received() == "$-1\r\n");
  CHECK(cluster.is_ready(0));
}

TEST_CASE("formation: a founder that lost its disk answers nothing, and exits", "[server]") {
  fails_with("control: a founder on an empty disk serves at once");
  NewCluster cluster(3, "0");
  REQUIRE(cluster.form_of_three());
  cluster.lose_disk(0);
  cluster.run(GENERATE(0, 2'000));
  // A supervisor starts it again, on the directory of the second cluster.
  for (int start = 0; start < 2; ++start) {
    REQUIRE(cluster.begin_life(0));
    DurableMachine::Client client = cluster.machine(0).connect();
    CHECK(cluster.machine(0).at_once(client, {"GET", "k"}).empty());
    REQUIRE(cluster.run_until([&] { return !cluster.world.node(0).fatal.empty(); }));
    CHECK(client.received().empty());
    cluster.kill(0);
  }
}

TEST_CASE("formation: the time that a founder is frozen is no part of its wait", "[server]") {
  NewCluster cluster(1, "1");
  cluster.world.node(0).pause();
  cluster.world.advance_ms(5'000);
  cluster.world.node(0).resume();
  cluster.run(500);
  CHECK(topology::is_forming(cluster.world.control(0).map()));
}

TEST_CASE("formation: a lone founder serves nothing until another node joins it", "[server]") {
  fails_with("control: a lone founder serves after its wait");
  NewCluster cluster(2, "0");
  cluster.run(11'000);
  REQUIRE(cluster.ask(0, {"GET", "k"}).starts_with(kIsForming));
  CHECK_FALSE(cluster.is_ready(0));
  CHECK_THAT(cluster.ask(0, {"CLUSTER", "INFO"}), Catch::Contains("cluster_state:fail"));
  cluster.join(1);
  CHECK(cluster.run_until([&] { return cluster.ask(0, {"SET", "k", "1"}) == "+OK\r\n"; }));
}

TEST_CASE("formation: a lone founder that has served yields to its cluster", "[server]") {
  fails_with("control: a claimed founder goes on serving");
  NewCluster cluster(3, "1");
  cluster.serve_beside_own_cluster();
  cluster.meet_own_cluster();
  REQUIRE_FALSE(cluster.world.node(0).fatal.empty());
  CHECK_THAT(cluster.world.node(0).fatal, Catch::Contains("has a member at this address"));
}

TEST_CASE("formation: a stranger does not stop a founder that has brought its data", "[server]") {
  fails_with("control: a stranger stops a founder that has served");
  NewCluster cluster(3, "1");
  cluster.world.node(0).config.has_own_data = true;
  cluster.serve_beside_own_cluster();
  cluster.meet_own_cluster();
  REQUIRE(cluster.world.node(0).fatal.empty());
  CHECK(cluster.ask(0, {"GET", "k"}) == "$1\r\n1\r\n");
}

TEST_CASE("formation: bootstrap-expect blocks until the members hold their replicas, once",
          "[server]") {
  fails_with("topology: bootstrap-expect counts members without replicas");
  NewCluster cluster(3, "3");
  cluster.join(1);
  cluster.run(3'500);
  for (const size_t node : {0, 1}) {
    CHECK(cluster.ask(node, {"GET", "k"}).starts_with(kIsForming));
    CHECK(cluster.ask(node, {"CONSISTENCY", "ANY", "SET", "k", "1"}).starts_with(kIsForming));
    CHECK(cluster.ask(node, {"FUNCTION", "FLUSH"}).starts_with(kIsForming));
    CHECK_FALSE(cluster.is_ready(node));
    CHECK_THAT(cluster.ask(node, {"CLUSTER", "PLAN"}), Catch::Contains("unsettled"));
    CHECK_THAT(cluster.ask(node, {"CLUSTER", "INFO"}), Catch::Contains("cluster_state:fail"));
  }
  cluster.kill(0);
  REQUIRE(cluster.begin_life(0));
  CHECK(cluster.ask(0, {"SET", "k", "1"}).starts_with(kIsForming));

  cluster.join(2);
  REQUIRE(cluster.run_until([&] { return cluster.ask(0, {"SET", "k", "1"}) == "+OK\r\n"; }));
  for (const topology::Partition& partition : cluster.world.control(0).map().partitions) {
    CHECK(partition.replicas.size() == 3);
  }
  cluster.run(200);
  cluster.kill(2);
  cluster.kill(0);
  REQUIRE(cluster.begin_life(0));
  CHECK(cluster.run_until([&] { return cluster.ask(0, {"GET", "k"}) == "$1\r\n1\r\n"; }));
}

TEST_CASE("formation: CONFIG SET lowers a bootstrap-expect that is too high", "[server]") {
  NewCluster cluster(1, "5");
  cluster.run(3'000);
  CHECK(cluster.ask(0, {"SET", "k", "1"}).starts_with(kIsForming));
  REQUIRE(cluster.ask(0, {"CONFIG", "SET", "bootstrap-expect", "1"}) == "+OK\r\n");
  CHECK(cluster.ask(0, {"SET", "k", "1"}) == "+OK\r\n");
  REQUIRE(cluster.ask(0, {"CONFIG", "SET", "bootstrap-expect", "5"}) == "+OK\r\n");
  CHECK(cluster.ask(0, {"SET", "k", "2"}) == "+OK\r\n");
}

}  // namespace quoris::server
