// WAITCONVERGED on three nodes, and on one that runs alone.
#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {}  // namespace

TEST_CASE("WAITCONVERGED alone: the only copy has everything", "[server]") {
  TestNode node;
  TestClient client = node.connect();
  CHECK(client.ask({"WAITCONVERGED", "100"}) == ":1\r\n");
  CHECK(client.ask({"WAITCONVERGED", "-1"}) == "-ERR timeout is negative\r\n");
  CHECK(has(client.ask({"WAITCONVERGED", "soon"}), "-ERR timeout is not an integer"));
}

TEST_CASE("WAITCONVERGED: 1 when all copies have everything, 0 while one is gone", "[server]") {
  ThreeMembers members;
  REQUIRE(members.ask(0, {"CONSISTENCY", "ONE", "SET", "foo", "v"}) == "+OK\r\n");
  CHECK(members.ask(0, {"WAITCONVERGED", "1000"}) == ":1\r\n");
  members.kill(2);
  members.run(100);
  DurableMachine::Client waiter = members.machine(0).connect();
  members.machine(0).send(waiter, {"WAITCONVERGED", "1000"});
  members.run(500);
  CHECK(waiter.received().empty());
  // Nobody else waits.
  CHECK(members.machine(0).ask({"PING"}) == "+PONG\r\n");
  CHECK(members.ask(1, {"WAITCONVERGED", "100"}) == ":0\r\n");
  members.run(500);
  CHECK(waiter.received() == ":0\r\n");

  members.machine(0).send(waiter, {"WAITCONVERGED", "0"});
  members.run(3'000);
  CHECK(waiter.received().empty());
  static_cast<void>(members.begin_life(2));
  CHECK(members.run_until([&] { return !waiter.record->received.empty(); }, 30'000));
  CHECK(waiter.received() == ":1\r\n");
  waiter.handler->on_closed();
  members.run(1);
}

TEST_CASE("WAITCONVERGED: once it answers 1, a node that was cut off serves again", "[server]") {
  ThreeMembers members;
  REQUIRE(members.ask(2, {"SET", "foo", "v"}) == "+OK\r\n");
  // Long enough to be refused; the leader's heartbeats come at other moments each time.
  for (uint64_t cut_ms = 1'700; cut_ms < 6'000; cut_ms += 233) {
    CAPTURE(cut_ms);
    members.world.isolate(2);
    members.run(cut_ms);
    CHECK(members.ask(2, {"GET", "foo"}).starts_with("-UNAVAILABLE"));
    members.world.mend();
    DurableMachine::Client waiter = members.machine(0).connect();
    members.machine(0).send(waiter, {"WAITCONVERGED", "0"});
    for (int ms = 0; ms < 30'000 && waiter.record->received.empty(); ++ms) members.run(1);
    CHECK(waiter.received() == ":1\r\n");
    CHECK(members.ask(2, {"GET", "foo"}) == "$1\r\nv\r\n");
    waiter.handler->on_closed();
    members.run(2'000);
  }
}

}  // namespace quoris::server
