// Which connections an isolated or replaced master closes, and when.
#include <catch2/catch.hpp>

#include "cluster/topology/client_master.h"
#include "cluster/topology/degraded.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::client_failover_test {
namespace {

using Client = DurableMachine::Client;

Client connect_library(DurableMachine& machine, std::string_view name,
                       std::string_view level = "QUORUM") {
  Client client = machine.connect();
  REQUIRE(machine.at_once(client, {"CLIENT", "SETINFO", "LIB-NAME", name}) == "+OK\r\n");
  REQUIRE(machine.at_once(client, {"CONSISTENCY", level}) == "+OK\r\n");
  return client;
}

bool is_closed_by_write(DurableMachine& machine, Client& client) {
  const std::string reply = machine.at_once(client, {"INCR", "n"});
  if (!reply.empty() || !static_cast<Session*>(client.handler)->closing()) return false;
  machine.advance_ms(10);
  return client.received().empty() && client.record->closed_after_write;
}

// Returns once the node is marked and is not the master. The mark lasts for ten seconds.
void degrade(ThreeMembers& members, size_t index) {
  auto& node = members.world.node(index).member();
  node.propose(topology::mark_degraded(node.number(), topology::Degradation::flapping),
               [](const auto&... /*result*/) {});
  REQUIRE(members.run_until([&] {
    return topology::is_degraded(node.map(), node.number()) &&
           topology::client_master(node.map()) != node.number();
  }));
}

}  // namespace

TEST_CASE("client failover: an isolated master closes older connections", "[server]") {
  fails_with("server: an isolated node keeps its clients");
  ThreeMembers members;
  DurableMachine& master = members.machine(0);
  Client unnamed = master.connect();
  Client node_redis = connect_library(master, "node-redis");
  Client at_one = connect_library(master, "ioredis", "ONE");
  Client idle = connect_library(master, "ioredis");
  members.world.isolate(0);
  members.run(4'500);
  CHECK(master.at_once(unnamed, {"PING"}) == "+PONG\r\n");
  CHECK(is_closed_by_write(master, unnamed));
  CHECK(master.at_once(node_redis, {"GET", "foo"}).starts_with("-MOVED 12182 "));
  CHECK_FALSE(is_closed_by_write(master, at_one));
  CHECK(master.at_once(at_one, {"CLUSTER", "SLOTS"}).starts_with("*1"));

  Client late = connect_library(master, "ioredis");
  CHECK(master.at_once(late, {"CLUSTER", "SLOTS"}).starts_with("-CLUSTERDOWN "));
  members.run(1'500);
  CHECK(master.at_once(late, {"INCR", "n"}).starts_with("-UNAVAILABLE "));
  members.run(3'000);
  CHECK(is_closed_by_write(master, late));

  members.world.mend();
  REQUIRE(members.run_until([&] { return members.ask(0, {"GET", "n"}) == "$-1\r\n"; }));
  members.run(1'000);
  CHECK_FALSE(is_closed_by_write(master, idle));
}

TEST_CASE("client failover: a degraded master closes a library once, between transactions",
          "[server]") {
  ThreeMembers members;
  DurableMachine& master = members.machine(0);
  Client unnamed = master.connect();
  Client library = connect_library(master, "ioredis");
  REQUIRE(master.at_once(library, {"MULTI"}) == "+OK\r\n");
  members.run(1'000);
  degrade(members, 0);
  members.run(1'000);
  REQUIRE(master.at_once(library, {"INCR", "n"}) == "+QUEUED\r\n");
  const std::string reply = master.at_once(library, {"EXEC"});
  members.run(100);
  CHECK(reply + library.received() == "*1\r\n:1\r\n");
  CHECK(is_closed_by_write(master, library));
  CHECK(members.ask(1, {"GET", "n"}) == "$1\r\n1\r\n");

  Client again = connect_library(master, "ioredis");
  members.run(5'000);
  CHECK_FALSE(is_closed_by_write(master, again));
  CHECK_FALSE(is_closed_by_write(master, unnamed));
}

TEST_CASE("client failover: a former master that is degraded later closes its old libraries",
          "[server]") {
  ThreeMembers members;
  DurableMachine& former = members.machine(0);
  Client old = connect_library(former, "ioredis");
  members.run(1'000);
  auto& next = members.world.node(1).member();
  const auto record = topology::record_client_master(next.map(), next.number());
  REQUIRE(record.has_value());
  next.propose(*record, [](const auto&... /*result*/) {});
  members.run(1'000);
  REQUIRE(topology::client_master(next.map()) == next.number());
  Client later = connect_library(former, "ioredis");
  former.send(old, {"INCR", "n"});
  members.run(100);
  CHECK(old.received() == ":1\r\n");

  degrade(members, 0);
  members.run(1'000);
  CHECK(is_closed_by_write(former, old));
  CHECK_FALSE(is_closed_by_write(former, later));
}

TEST_CASE("client failover: a connection that is never idle is closed behind its replies",
          "[server]") {
  ThreeMembers members;
  DurableMachine& master = members.machine(0);
  Client library = connect_library(master, "ioredis");
  members.run(1'000);
  degrade(members, 0);
  for (const std::string_view expected : {"+PONG\r\n:1\r\n", "+PONG\r\n"}) {
    members.run(1'500);
    CHECK_FALSE(library.record->closed_after_write);
    master.send(library, {"PING"});
    master.send(library, {"INCR", "n"});
    members.run(100);
    CHECK(library.received() == expected);
  }
  CHECK(library.record->closed_after_write);
}

}  // namespace quoris::server::client_failover_test
