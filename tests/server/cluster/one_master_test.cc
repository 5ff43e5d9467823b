// With cluster-client-mode any, all nodes name the same master.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server::one_master_test {
namespace {

size_t count_of(std::string_view text, std::string_view part) {
  size_t count = 0;
  for (size_t at = text.find(part); at != text.npos; at = text.find(part, at + 1)) ++count;
  return count;
}

std::string host_of(size_t index) { return fmt::format("10.0.0.{}", index + 1); }

std::string address_reply(size_t index) {
  return fmt::format("*2\r\n$8\r\n{}\r\n$4\r\n7000\r\n", host_of(index));
}

std::string ask_sentinel(Members& members, size_t index) {
  return members.ask(index, {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"});
}

void check_master(Members& members, std::initializer_list<size_t> asked, size_t master) {
  const std::string id = members.world.node(master).member().identity();
  const std::string host = host_of(master);
  for (const size_t index : asked) {
    CAPTURE(index, master);
    CHECK(ask_sentinel(members, index) == address_reply(master));
    CHECK(has(members.ask(index, {"SENTINEL", "MASTER", "mymaster"}), id));
    CHECK_FALSE(has(members.ask(index, {"SENTINEL", "REPLICAS", "mymaster"}), id));
    const std::string nodes = members.ask(index, {"CLUSTER", "NODES"});
    CAPTURE(nodes);
    CHECK(has(nodes, host + ":7000@8000 " + (index == master ? "myself,master -" : "master -")));
    CHECK(count_of(nodes, "master") == 1);
    CHECK(count_of(nodes, id) == 3);
    CHECK(count_of(nodes, " 0-16383\n") == 1);
    const std::string slots = members.ask(index, {"CLUSTER", "SLOTS"});
    CHECK(slots.starts_with("*1\r\n"));
    CHECK(has(slots, ":0\r\n:16383\r\n*4\r\n$8\r\n" + host));
    const std::string shards = members.ask(index, {"CLUSTER", "SHARDS"});
    CHECK(shards.starts_with("*1\r\n"));
    CHECK(has(shards, host + "\r\n$4\r\nrole\r\n$6\r\nmaster\r\n"));
    CHECK(count_of(shards, "\r\nreplica\r\n") == 2);
    CHECK(count_of(members.ask(index, {"CLUSTER", "REPLICAS", id}), "slave") == 2);
    CHECK(has(members.ask(index, {"CLUSTER", "INFO"}), "cluster_size:1\r\n"));
    // Standalone clients refuse to write to a node that calls itself a replica.
    CHECK(has(members.ask(index, {"INFO", "replication"}), "role:master\r\n"));
  }
}

DurableMachine::Client subscribe_to_switches(Members& members, size_t index) {
  DurableMachine::Client client = members.machine(index).connect();
  REQUIRE(has(members.machine(index).at_once(client, {"SUBSCRIBE", "+switch-master"}), ":1\r\n"));
  return client;
}

}  // namespace

TEST_CASE("one master: an isolated node is neither master nor standby in INFO", "[server]") {
  ThreeMembers members;
  members.world.isolate(2);
  members.run(5'000);
  const std::string info = members.ask(2, {"INFO", "replication"});
  CHECK(has(info, "\nrole:unavailable\r"));
  CHECK(has(info, "\nsite_role:source\r"));
  CHECK(members.ask(2, {"ROLE"}).starts_with("*3\r\n$11\r\nunavailable\r\n"));
  CHECK(has(members.ask(1, {"INFO", "replication"}), "\nrole:master\r"));
}

TEST_CASE("one master: it changes only when it fails, and stays when the former one returns",
          "[server]") {
  ThreeMembers members;
  check_master(members, {0, 1, 2}, 0);
  DurableMachine::Client subscriber = subscribe_to_switches(members, 2);
  members.kill(0);
  // The node has lost its link to the master, but the map has not changed yet.
  members.run(20);
  CHECK(ask_sentinel(members, 2) == address_reply(1));
  REQUIRE(members.run_until([&] { return !subscriber.record->received.empty(); }));
  const std::string switches = subscriber.received();
  CHECK(count_of(switches, "mymaster 10.0.0.1 7000 10.0.0.2 7000") == 1);
  members.run(200);
  check_master(members, {1, 2}, 1);

  static_cast<void>(members.begin_life(0));
  // The map on its disk still names the node itself.
  CHECK(members.run_until([&] {
    const std::string named = ask_sentinel(members, 0);
    CHECK(named != address_reply(0));
    return named == address_reply(1);
  }));
  REQUIRE(members.run_until([&] { return members.is_settled(); }, 30'000));
  check_master(members, {0, 1, 2}, 1);

  members.kill(0);
  REQUIRE(members.run_until([&] { return has(members.ask(1, {"NODES"}), "DOWN"); }));
  members.run(200);
  check_master(members, {1, 2}, 1);
  CHECK(subscriber.received().empty());
}

TEST_CASE("one master: a master that stops has a successor before it drops its clients",
          "[server]") {
  ThreeMembers members;
  DurableMachine::Client subscriber = subscribe_to_switches(members, 0);
  members.machine(0).node().shutdown({}, [] {});
  REQUIRE(members.run_until([&] { return subscriber.record->closed_after_write; }));
  CHECK(count_of(subscriber.received(), "mymaster 10.0.0.1 7000 10.0.0.2 7000") == 1);
  CHECK(ask_sentinel(members, 1) == address_reply(1));
  CHECK(ask_sentinel(members, 2) == address_reply(1));
}

TEST_CASE("one master: in slots mode every node is a master", "[server]") {
  ThreeMembers members;
  check_master(members, {2}, 0);
  members.machine(2).set("cluster-client-mode", "slots");
  CHECK(count_of(members.ask(2, {"CLUSTER", "NODES"}), "master") == 3);
  CHECK(count_of(members.ask(2, {"CLUSTER", "SHARDS"}), "master") == 3);
  CHECK(ask_sentinel(members, 2) == address_reply(2));
}

}  // namespace quoris::server::one_master_test
