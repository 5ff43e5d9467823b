// Messages of transactions and scripts leave once, after their write has committed.
#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/cluster/inline_client.h"

namespace quoris::server::message_gate_test {

TEST_CASE("message gate: a failover publishes once or not at all", "[server]") {
  fails_with("server: a message does not wait for its write");
  fails_with("server: the message of a lost write is published");
  const bool survives = GENERATE(false, true);
  ThreeMembers members(0, 1);
  members.machine(0).set("notify-keyspace-events", "E$");
  InlineClient subscriber(members, 0);
  subscriber.ask("CONSISTENCY ANY;SUBSCRIBE paid __keyevent@0__:incrby", 1'500);
  InlineClient client(members, 0);
  if (!survives) members.world.isolate(0);
  client.send("MULTI;INCR n;PUBLISH paid order;EXEC");
  // The change reaches the replicas, but their acknowledgements don't return.
  members.world.advance_ms(1);
  if (survives) members.world.isolate(0);
  members.run(4'000);
  CHECK(subscriber.received().empty());
  REQUIRE(master_index(members, 1) != 0);
  members.world.mend();
  members.run(4'000);
  CHECK(members.ask(1, {"GET", "n"}) == (survives ? "$1\r\n1\r\n" : "$-1\r\n"));
  CHECK(subscriber.received() ==
        (survives ? "*3 $7 message $21 __keyevent@0__:incrby $1 n *3 $7 message $4 paid $5 order"
                  : ""));
}

TEST_CASE("message gate: the retry of a script that only publishes does not run", "[server]") {
  fails_with("server: a script that only publishes leaves no change");
  ThreeMembers members(0, 1);
  InlineClient subscriber(members, 2);
  subscriber.ask("CONSISTENCY ANY;SUBSCRIBE news", 1'500);
  InlineClient client(members, 1);
  members.world.network().cut(members.world.node(0).host(), members.world.node(1).host());
  CHECK(client.ask(R"(EVAL "redis.call('PUBLISH', 'news', 'x') return 7" 0)").empty());
  CHECK(subscriber.received() == "*3 $7 message $4 news $1 x");
  members.kill(0);
  members.run(3'000);
  CHECK(client.received() == ":7");
  CHECK(subscriber.received().empty());
}

TEST_CASE("message gate: a full gate makes writes wait, and drops nothing", "[server]") {
  ThreeMembers members(0, 1);
  MessageGate& gate = members.machine(0).node().shared_data()->message_gate();
  gate.set_limit(1'000);
  InlineClient subscriber(members, 0);
  subscriber.ask("CONSISTENCY ANY;SUBSCRIBE page", 1'500);
  InlineClient publisher(members, 0);
  InlineClient writer(members, 0);
  members.world.isolate(0);
  publisher.send(R"(EVAL "for i = 1, 100 do redis.call('PUBLISH', 'page', i) end" 0)");
  CHECK(writer.ask("SET k v", 150).empty());
  CHECK_FALSE(has(members.ask(0, {"INFO", "commandstats"}), "cmdstat_set:"));

  SECTION("the replicas answer") {
    members.world.mend();
    members.run(2'000);
    CHECK(writer.received() == "+OK");
    CHECK(std::ranges::count(subscriber.received(), '*') == 100);
  }
  SECTION("they stay away") {
    CHECK_FALSE(gate.has_room());
    members.run(MessageGate::kFullMaxUs / 1'000);
    CHECK(gate.has_room());
  }
}

TEST_CASE("message gate: a full gate holds no message without a subscriber", "[server]") {
  ThreeMembers members(0, 1);
  MessageGate& gate = members.machine(0).node().shared_data()->message_gate();
  gate.set_limit(1'000);
  InlineClient subscriber(members, 1);
  subscriber.ask("SUBSCRIBE done", 1'500);
  InlineClient publisher(members, 0);
  publisher.ask("PUBLISH lease x");
  publisher.send(R"lua(EVAL "for i = 1, 1000 do redis.call('PUBLISH', 'page', i) end )lua"
                 R"lua(redis.call('PUBLISH', 'done', 'x')" 0)lua");
  CHECK(gate.bytes() > 1'000);
  CHECK(gate.bytes() < 2'000);
  members.run(40);
  CHECK(subscriber.received() == "*3 $7 message $4 done $1 x");
}

TEST_CASE("message gate: messages and MULTI blocks share their round trips", "[server]") {
  ThreeMembers members(0, 1);
  for (const size_t node : {0, 1}) {
    InlineClient client(members, node);
    for (const std::string unit :
         {"SET k v;PUBLISH c m;", "MULTI;INCR a;INCR b;EXEC;", "MULTI;INCR a;PUBLISH c m;EXEC;"}) {
      CAPTURE(node, unit);
      std::string pipeline;
      for (int i = 0; i < 50; ++i) pipeline += unit;
      // In this fixture a round trip takes 2 ms.
      CHECK(client.ask(pipeline + "PING", 6).ends_with("+PONG"));
    }
  }
}

}  // namespace quoris::server::message_gate_test
