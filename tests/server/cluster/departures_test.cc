// LEAVE and REMOVE never lose data unannounced, and CLUSTER PLAN tells the present state.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

// The cluster's third node is the one that departs. The first one is asked.
struct Departure : ThreeMembers {
  explicit Departure(std::string_view factor) {
    set_factor(factor);
    key = key_led_by(2);
    name = world.node(2).member().name();
    REQUIRE(ask(0, {"SET", key, "kept"}) == "+OK\r\n");
  }

  void kill_third() {
    kill(2);
    REQUIRE(run_until([this] { return has(ask(0, {"NODES"}), "DOWN"); }));
  }

  // The node is down before any of its replicas has moved.
  void leave_and_kill_third() {
    REQUIRE(ask(0, {"CLUSTER", "REBALANCE", "PAUSE"}) == "+OK\r\n");
    REQUIRE(ask(0, {"CLUSTER", "LEAVE", name}) == "+OK\r\n");
    kill_third();
    REQUIRE(ask(0, {"CLUSTER", "REBALANCE", "RESUME"}) == "+OK\r\n");
  }

  [[nodiscard]] std::string plan() { return ask(0, {"CLUSTER", "PLAN"}); }

  [[nodiscard]] bool has_key() { return ask(0, {"GET", key}) == "$4\r\nkept\r\n"; }

  [[nodiscard]] bool is_key_unavailable() {
    run(1'000);
    return ask(0, {"GET", key}).starts_with("-NOPRIMARY");
  }

  std::string key;
  std::string name;
};

}  // namespace

TEST_CASE("LEAVE: the keys of a node that goes down while leaving wait for it", "[server]") {
  Departure cluster("1");
  cluster.leave_and_kill_third();
  CHECK(cluster.is_key_unavailable());
  CHECK(has(cluster.plan(), "went down while leaving"));
  SECTION("it returns") {
    static_cast<void>(cluster.begin_life(2));
    CHECK(cluster.run_until([&] { return cluster.has_key(); }));
  }
  SECTION("it is removed") {
    CHECK(has(cluster.ask(0, {"CLUSTER", "REMOVE", cluster.name}), "lose all their keys"));
    CHECK(cluster.ask(0, {"CLUSTER", "REMOVE", cluster.name, "FORCE"}) == "+OK\r\n");
    CHECK(cluster.run_until([&] { return cluster.is_settled("1"); }));
    CHECK(cluster.ask(0, {"EXISTS", cluster.key}) == ":0\r\n");
  }
}

TEST_CASE("LEAVE: a node that is down stays a member, as it may hold hints", "[server]") {
  Departure cluster("3");
  cluster.leave_and_kill_third();
  REQUIRE(cluster.run_until([&] { return has(cluster.plan(), "replicas-down\r\n:0\r\n"); }));
  cluster.run(1'000);
  CHECK(has(cluster.ask(0, {"NODES"}), "DOWN"));
  CHECK(cluster.ask(0, {"CLUSTER", "REMOVE", cluster.name}) == "+OK\r\n");
  CHECK(cluster.run_until([&] { return cluster.is_settled("2"); }));
  CHECK(cluster.has_key());
}

TEST_CASE("REMOVE: one of two replicas costs nothing", "[server]") {
  Departure cluster("2");
  cluster.kill_third();
  CHECK(cluster.ask(0, {"CLUSTER", "REMOVE", cluster.name, "NOW"}) == "-ERR syntax error\r\n");
  CHECK(cluster.ask(0, {"CLUSTER", "REMOVE", cluster.name}) == "+OK\r\n");
  CHECK(cluster.run_until([&] { return cluster.is_settled("2"); }));
  CHECK(cluster.has_key());
}

TEST_CASE("REMOVE: an entry that no check has seen gives no data up", "[server]") {
  Departure cluster("1");
  cluster.kill_third();
  // As a node proposes it whose map was stale.
  member::Member& first = cluster.world.node(0).member();
  const topology::Member& third = *first.map().find_name(cluster.name);
  first.propose(
      topology::SetDeparting{
          .member = {.number = third.number, .boot = third.boot, .version = first.map().version}},
      [](const member::ProposalResult& /*result*/) {});
  CHECK(cluster.is_key_unavailable());
  CHECK(has(cluster.plan(), fmt::format("CLUSTER REMOVE {} FORCE", cluster.name)));
  static_cast<void>(cluster.begin_life(2));
  CHECK(cluster.run_until([&] { return cluster.has_key(); }));
}

TEST_CASE("REMOVE: needs FORCE if the other replicas have lost power", "[server]") {
  Departure cluster("3");
  for (const size_t node : {0, 1, 2}) cluster.machine(node).set("appendfsync", "everysec");
  cluster.run(2'000);
  for (const size_t node : {0, 1, 2}) cluster.crash(node);
  for (const size_t node : {0, 1}) static_cast<void>(cluster.begin_life(node));
  REQUIRE(cluster.run_until([&] { return has(cluster.ask(0, {"NODES"}), "DOWN"); }));
  cluster.run(2'000);
  CHECK(has(cluster.ask(0, {"CLUSTER", "REMOVE", cluster.name}), "may lose acknowledged writes"));
  CHECK(cluster.ask(0, {"CLUSTER", "REMOVE", cluster.name, "FORCE"}) == "+OK\r\n");
  CHECK(cluster.run_until([&] { return cluster.has_key(); }));
}

TEST_CASE("CLUSTER PLAN: failures-tolerated counts replicas that are up and in sync", "[server]") {
  Departure cluster("3");
  const auto tolerates = [&](int failures) {
    return has(cluster.plan(), fmt::format("failures-tolerated\r\n:{}\r\n", failures));
  };
  CHECK(cluster.run_until([&] { return tolerates(1); }));
  SECTION("a node is down") {
    cluster.kill_third();
    CHECK(tolerates(0));
    CHECK(has(cluster.plan(), "failures-tolerated-after\r\n:1\r\n"));
    static_cast<void>(cluster.begin_life(2));
    CHECK(cluster.run_until([&] { return tolerates(1); }));
  }
  SECTION("a node is suspected") {
    cluster.world.isolate(2);
    REQUIRE(cluster.run_until([&] { return has(cluster.ask(0, {"NODES"}), "SUSPECT"); }));
    CHECK(tolerates(0));
    CHECK(has(cluster.plan(), "unsettled"));
  }
}

TEST_CASE("CLUSTER PLAN: a new cluster promises no more than it has", "[server]") {
  Members members(3, 8);
  for (const size_t node : {0, 1, 2}) static_cast<void>(members.begin_life(node));
  const auto is_complete = [&] {
    const std::string plan = members.ask(0, {"CLUSTER", "PLAN"});
    const bool has_three = has(plan, "replication-factor\r\n:3\r\n");
    const bool is_settled = has(plan, "\r\nsettled\r\n");
    const topology::ClusterMap& map = members.world.node(0).member().map();
    if (has(plan, "failures-tolerated\r\n:1\r\n")) REQUIRE(map.partitions[0].replicas.size() == 3);
    if (is_settled) REQUIRE(map.partitions[0].replicas.size() == map.members.size());
    return has_three && is_settled;
  };
  CHECK(members.run_until(is_complete, 30'000));
}

}  // namespace quoris::server
