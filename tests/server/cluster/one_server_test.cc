// Details in which three nodes must act like one server.
#include <catch2/catch.hpp>
#include <set>

#include "tests/server/cluster/three_members.h"

namespace quoris::server {

TEST_CASE("one server: nodes don't repeat each other's math.random", "[server]") {
  ThreeMembers members;
  REQUIRE(has(members.ask(0, {"FUNCTION", "LOAD",
                              "#!lua name=dice\nredis.register_function('roll', function() "
                              "return math.random(2e9) end)"}),
              "dice"));
  members.run(200);
  std::set<std::string> drawn;
  for (const size_t index : {0, 1, 2}) {
    const std::string key = members.key_led_by(index);
    drawn.insert(members.ask(0, {"EVAL", "return math.random(2e9)", "1", key}));
    drawn.insert(members.ask(0, {"FCALL", "roll", "1", key}));
  }
  CHECK(drawn.size() == 6);
}

TEST_CASE("one server: an empty STORE wins over an older hint, as DEL does", "[server]") {
  ThreeMembers members;
  const std::string tag = '{' + members.key_led_by(0) + '}';
  members.world.isolate(2);
  members.run(3'000);
  for (const char name : std::string_view("abcdefg")) {
    REQUIRE(members.ask(2, {"CONSISTENCY", "ANY", "SET", tag + name, "old"}) == "+OK\r\n");
  }
  members.run(3'000);
  CHECK(members.ask(0, {"BITOP", "OR", tag + 'a', tag}) == ":0\r\n");
  CHECK(members.ask(0, {"SUNIONSTORE", tag + 'b', tag}) == ":0\r\n");
  CHECK(members.ask(0, {"ZDIFFSTORE", tag + 'c', "1", tag}) == ":0\r\n");
  CHECK(members.ask(0, {"ZRANGESTORE", tag + 'd', tag, "0", "-1"}) == ":0\r\n");
  CHECK(members.ask(0, {"SORT", tag, "STORE", tag + 'e'}) == ":0\r\n");
  CHECK(members.ask(0, {"GEORADIUS", tag, "0", "0", "1", "m", "STORE", tag + 'f'}) == ":0\r\n");
  members.world.mend();
  REQUIRE(members.run_until([&] { return members.ask(0, {"EXISTS", tag + 'g'}) == ":1\r\n"; }));
  CHECK(members.ask(0, {"DBSIZE"}) == ":1\r\n");
}

TEST_CASE("one server: a read is tracked behind an own write and inside MULTI", "[server]") {
  ThreeMembers members;
  DurableMachine& machine = members.machine(0);
  const std::string key = members.key_led_by(1);
  const auto connect = [&](std::string_view state, std::string_view mode) {
    DurableMachine::Client client = machine.connect();
    machine.send(client, {"HELLO", "3"});
    machine.send(client, {"CLIENT", "TRACKING", state, mode});
    members.run(200);
    return client;
  };
  const auto is_invalidated = [&](DurableMachine::Client& client) {
    members.run(50);
    REQUIRE(members.ask(2, {"SET", key, "changed"}) == "+OK\r\n");
    members.run(50);
    return client.received().ends_with(
        fmt::format("invalidate\r\n*1\r\n${}\r\n{}\r\n", key.size(), key));
  };
  const auto read_behind = [&](DurableMachine::Client& client, std::string_view subcommand,
                               std::string_view argument) {
    machine.send(client, {"MULTI"});
    machine.send(client, {"CLIENT", subcommand, argument});
    machine.send(client, {"GET", key});
    machine.send(client, {"EXEC"});
    return is_invalidated(client);
  };

  DurableMachine::Client client = connect("ON", "NOLOOP");
  machine.send(client, {"SET", key, "own"});
  machine.send(client, {"GET", key});
  CHECK(is_invalidated(client));

  client = connect("OFF", "NOLOOP");
  CHECK(read_behind(client, "TRACKING", "ON"));

  // CLIENT CACHING ends with its transaction.
  client = connect("ON", "OPTIN");
  CHECK(read_behind(client, "CACHING", "YES"));
  machine.send(client, {"GET", key});
  CHECK_FALSE(is_invalidated(client));
}

}  // namespace quoris::server
