// Commands about all keys that ask the partitions in several rounds.
#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server {

TEST_CASE("scatter: the next command waits for the last round of RANDOMKEY", "[server]") {
  ThreeMembers members;
  REQUIRE(members.ask(0, {"SET", "k", "v"}) == "+OK\r\n");
  DurableMachine::Client client = members.machine(0).connect();
  members.machine(0).send(client, {"RANDOMKEY"});
  members.machine(0).send(client, {"FLUSHALL"});
  members.run(200);
  CHECK(client.received() == "$1\r\nk\r\n+OK\r\n");
  client.handler->on_closed();
}

TEST_CASE("scatter: all rounds are at the level of their command", "[server]") {
  ThreeMembers members;
  REQUIRE(members.ask(0, {"SET", "k", "v"}) == "+OK\r\n");
  CHECK(members.ask(0, {"CONSISTENCY", "STRONG", "RANDOMKEY"}) == "$1\r\nk\r\n");
  LevelCounts& levels = members.machine(0).node().runtime().stats().levels;
  CHECK(levels.at({.level = Level::strong, .is_write = false}).answered > 0);
  CHECK(levels.at({.level = Level::quorum, .is_write = false}).answered == 0);
}

}  // namespace quoris::server
