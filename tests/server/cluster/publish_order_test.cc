// A message is published only after the earlier writes of its connection are answered.
#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server {

TEST_CASE("publish order: a message waits for earlier writes, not for reads", "[server]") {
  ThreeMembers members;
  DurableMachine& machine = members.machine(0);
  DurableMachine::Client subscriber = machine.connect();
  static_cast<void>(machine.at_once(subscriber, {"SUBSCRIBE", "news"}));
  static_cast<void>(machine.at_once(subscriber, {"SSUBSCRIBE", "news"}));
  const auto is_told = [&] { return has(subscriber.received(), "changed"); };
  const auto is_told_soon = [&] {
    members.run(200);
    return is_told();
  };

  for (const std::string& key : {members.key_led_by(0), members.key_led_by(1)}) {
    for (const std::string_view publish : {"PUBLISH", "SPUBLISH"}) {
      INFO(publish << " behind " << key);
      DurableMachine::Client client = machine.connect();
      REQUIRE(machine.at_once(client, {"CONSISTENCY", "ORDER", "RELAXED"}) == "+OK\r\n");
      machine.send(client, {"TTL", key});  // a read that becomes a request
      static_cast<void>(machine.at_once(client, {publish, "news", "changed"}));
      CHECK(is_told());
      members.run(50);
      static_cast<void>(client.received());

      machine.send(client, {"SET", key, "1"});
      CHECK(machine.at_once(client, {publish, "news", "changed"}).empty());
      CHECK_FALSE(is_told());
      CHECK(is_told_soon());
      CHECK(client.received() == "+OK\r\n:1\r\n");

      // The same within MULTI, and for a client that hangs up without waiting.
      machine.send(client, {"SET", key, "2"});
      machine.send(client, {"MULTI"});
      machine.send(client, {publish, "news", "changed"});
      static_cast<void>(machine.at_once(client, {"EXEC"}));
      client.handler->on_closed();
      machine.turn();
      CHECK_FALSE(is_told());
      CHECK(is_told_soon());
      CHECK(machine.node().connections().clients().all().size() == 1);
    }
  }
  subscriber.handler->on_closed();
}

}  // namespace quoris::server
