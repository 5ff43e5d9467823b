// How the wait of a blocked client ends when the primary of its key is another node.
#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server {

TEST_CASE("remote waits: timeout, CLIENT UNBLOCK and disconnect lose no element", "[server]") {
  ThreeMembers members;
  DurableMachine& machine = members.machine(0);
  Clients& clients = machine.node().connections().clients();
  const std::string key = members.key_led_by(1);
  const std::string popped = "*2\r\n$" + std::to_string(key.size()) + "\r\n" + key + "\r\n$1\r\nx";
  const auto block = [&](DurableMachine::Client& client, std::string_view timeout) -> Session& {
    REQUIRE(machine.at_once(client, {"BLPOP", key, timeout}).empty());
    Session& session = *clients.all().back();
    REQUIRE(members.run_until([&] { return session.is_blocked(); }));
    return session;
  };
  DurableMachine::Client admin = machine.connect();
  const auto unblock = [&](const Session& session) {
    const std::string id = std::to_string(raw(session.id()));
    REQUIRE(machine.at_once(admin, {"CLIENT", "UNBLOCK", id, "ERROR"}) == ":1\r\n");
  };

  DurableMachine::Client client = machine.connect();
  block(client, "0.2");
  CHECK(has(machine.at_once(admin, {"INFO", "clients"}), "clients_in_timeout_table:1"));
  members.run(250);
  CHECK(client.received() == "*-1\r\n");
  unblock(block(client, "0"));
  members.run(10);
  CHECK(client.received().starts_with("-UNBLOCKED"));
  block(client, "0");
  client.handler->on_closed();
  machine.turn();
  CHECK(clients.blocked_count() == 0);

  // The first client is being served when it is unblocked. The second one gets nothing.
  DurableMachine::Client first = machine.connect();
  Session& served = block(first, "0");
  DurableMachine::Client second = machine.connect();
  const Session& unserved = block(second, "0");
  DurableMachine::Client pusher = members.machine(1).connect();
  static_cast<void>(members.machine(1).at_once(pusher, {"RPUSH", key, "x"}));
  for (int ms = 0; ms < 100 && !served.blocked().is_taking; ++ms) members.run(1);
  REQUIRE(served.blocked().is_taking);
  unblock(served);
  REQUIRE(members.run_until([&] { return !first.record->received.empty(); }));
  CHECK(first.received().starts_with(popped));
  unblock(unserved);
  members.run(100);
  CHECK(second.received().starts_with("-UNBLOCKED"));
  CHECK(clients.blocked_count() == 0);
}

TEST_CASE("remote waits: a client's poll doesn't put it ahead of an earlier client", "[server]") {
  ThreeMembers members;
  DurableMachine& machine = members.machine(0);
  Clients& clients = machine.node().connections().clients();
  const std::string key = members.key_led_by(1);
  const std::string other = members.key_led_by(2);
  DurableMachine::Client pusher = members.machine(1).connect();
  // The push meets the third client's polls at each of their steps.
  for (int delay_ms = 0; delay_ms < 4; ++delay_ms) {
    CAPTURE(delay_ms);
    DurableMachine::Client first = machine.connect();
    DurableMachine::Client second = machine.connect();
    for (DurableMachine::Client* const client : {&first, &second}) {
      REQUIRE(machine.at_once(*client, {"BLPOP", key, "0"}).empty());
      members.run(100);
    }
    DurableMachine::Client third = machine.connect();
    REQUIRE(machine.at_once(third, {"BLPOP", other, key, "0"}).empty());
    const Session& session = *clients.all().back();
    for (int ms = 0; ms < 100 && !session.is_blocked(); ++ms) members.run(1);
    REQUIRE(session.is_blocked());
    members.run(delay_ms);
    static_cast<void>(members.machine(1).at_once(pusher, {"RPUSH", key, "1st", "2nd", "3rd"}));
    members.run(100);
    CHECK(first.received().ends_with("1st\r\n"));
    CHECK(second.received().ends_with("2nd\r\n"));
    CHECK(third.received().ends_with("3rd\r\n"));
  }
}

}  // namespace quoris::server
