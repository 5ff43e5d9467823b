// A client closes without reading its replies: a prefix of its pipeline runs, with all effects.
#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server::hang_up_test {
namespace {

class HangUps : public ThreeMembers {
 public:
  // Sends inline commands, separated by ';', to the first node. {0} and {1} stand for remote keys.
  DurableMachine::Client send(std::string_view commands) {
    std::string text = fmt::format(fmt::runtime(commands), a, b) + ';';
    std::ranges::replace(text, ';', '\n');
    DurableMachine::Client client = machine(0).connect();
    const std::span<char> room = client.handler->read_buffer();
    REQUIRE(room.size() >= text.size());
    std::ranges::copy(text, room.begin());
    client.handler->on_read(text.size());
    return client;
  }

  // Hangs up `delay_ms` after sending, and waits for the end of the session.
  void send_and_hang_up(std::string_view commands, uint64_t delay_ms = 0) {
    const DurableMachine::Client client = send(commands);
    run(delay_ms);
    client.handler->on_closed();
    REQUIRE(run_until([&] { return client.record->destroyed; }));
  }

  const std::string a = key_led_by(1);
  const std::string b = key_led_by(2);
};

}  // namespace

TEST_CASE("hang-up: SELECT, WATCH and PUBLISH have their effects at any timing", "[server]") {
  HangUps members;
  REQUIRE(members.ask(0, {"SINTER", members.a, members.b}) == "*0\r\n");
  DurableMachine::Client subscriber = members.send("SUBSCRIBE news");
  for (uint64_t delay_ms = 0; delay_ms < 12; ++delay_ms) {
    CAPTURE(delay_ms);
    members.send_and_hang_up("SET {0} 1;MULTI;SELECT 1;SET {1} 1;EXEC;FLUSHDB", delay_ms);
    CHECK(members.ask(0, {"GET", members.a}) == "$1\r\n1\r\n");

    members.send_and_hang_up("WATCH {0};INCR {0};MULTI;SET {0} 0;EXEC;INCR {0}", delay_ms);
    CHECK(members.ask(0, {"GET", members.a}) == "$1\r\n3\r\n");

    members.send_and_hang_up("MGET {0} {1};MULTI;DEL {0} {1};PUBLISH news gone;EXEC", delay_ms);
    CHECK(has(subscriber.received(), "gone"));
    CHECK(members.ask(0, {"DBSIZE"}) == ":0\r\n");
  }

  const DurableMachine::Client killed = members.send("MULTI;SET {0} 1;PUBLISH news last;EXEC");
  members.machine(0).turn();
  CHECK(members.ask(0, {"CLIENT", "KILL", "TYPE", "normal"}) == ":1\r\n");
  CHECK(members.run_until([&] { return killed.record->destroyed; }));
  CHECK(has(subscriber.received(), "last"));
}

TEST_CASE("hang-up: nothing runs behind a command that waits or fails", "[server]") {
  HangUps members;
  for (const std::string waits :
       {"BLPOP {0} 0", "BLPOP {0} {1} 0", "XREAD BLOCK 0 STREAMS {0} $", "WAIT 9 0"}) {
    for (uint64_t delay_ms = 0; delay_ms < 4; ++delay_ms) {
      CAPTURE(waits, delay_ms);
      members.send_and_hang_up("SET step 1;" + waits + ";SET step 2", delay_ms);
      CHECK(members.ask(0, {"GETDEL", "step"}) == "$1\r\n1\r\n");
    }
  }
  const DurableMachine::Client half_closed = members.send("BLPOP {0} 0;SET step 2");
  REQUIRE(half_closed.handler->on_end());
  CHECK(members.run_until([&] { return half_closed.record->closed_after_write; }));
  CHECK(members.ask(0, {"EXISTS", "step"}) == ":0\r\n");

  members.send_and_hang_up("RPUSH {0} job;BLPOP {0} 0;SET step 3");
  CHECK(members.ask(0, {"GETDEL", "step"}) == "$1\r\n3\r\n");

  // A failover is no failure.
  members.kill(2);
  members.send_and_hang_up("INCR {1};INCR {1};INCR {0}");
  CHECK(members.ask(0, {"GET", members.b}) == "$1\r\n2\r\n");

  // The PING makes later commands wait for the EXEC.
  members.send_and_hang_up("CONSISTENCY ALL;MULTI;DEL {0};PING;EXEC;CONSISTENCY QUORUM;SET step 4");
  CHECK(members.ask(0, {"EXISTS", "step"}) == ":0\r\n");
}

}  // namespace quoris::server::hang_up_test
