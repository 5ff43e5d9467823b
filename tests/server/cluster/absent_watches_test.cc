// WATCH of a key that is absent both at WATCH and at EXEC.
#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/cluster/inline_client.h"

namespace quoris::server::absent_watches_test {

TEST_CASE("absent watches: only the creation of the key aborts EXEC", "[server]") {
  fails_with("server: WATCH only compares absence");
  ThreeMembers members(0, static_cast<uint16_t>(GENERATE(1, 8)));
  InlineClient other(members, 2);
  for (const size_t node : {0, 1}) {
    InlineClient client(members, node);
    // With several partitions, the second transaction runs at the sequencer.
    for (const std::string exec : {"MULTI;SET {k}x 1;EXEC", "MULTI;MSET a 1 b 1;EXEC"}) {
      const auto runs_after = [&](const std::string& commands) {
        REQUIRE(client.ask("WATCH k") == "+OK");
        other.ask(commands, 100);
        return client.ask(exec) == "+OK +QUEUED *1 +OK";
      };
      CAPTURE(node, exec);
      CHECK(runs_after("SET {k}y 1;DEL {k}y;DEL k;WATCH k;UNWATCH;FLUSHALL"));
      CHECK(runs_after("SELECT 1;SET k 1;DEL k;SELECT 0"));
      CHECK_FALSE(runs_after("SET k 1;DEL k;WATCH k;UNWATCH"));
      CHECK_FALSE(runs_after("MULTI;RPUSH k 1;SET a 1;LPOP k;EXEC"));
      CHECK_FALSE(runs_after("SET k 1 PX 5"));
      CHECK(runs_after("GET k"));
    }
  }
}

TEST_CASE("absent watches: a standalone node keeps a token while it is watched", "[server]") {
  DurableMachine machine;
  REQUIRE(machine.start());
  DurableMachine::Client client = machine.connect();
  for (const bool is_created : {false, true}) {
    REQUIRE(machine.ask({"WATCH", "abandoned"}) == "+OK\r\n");
    machine.ask(client, {"WATCH", "k"});
    machine.advance_ms(31'000);
    CHECK(machine.node().modules().exec.absent_watches().size() == 1);
    if (is_created) machine.ask({"SET", "k", "1"});
    machine.ask({"DEL", "k"});
    machine.ask(client, {"MULTI"});
    CHECK(machine.ask(client, {"EXEC"}) == (is_created ? "*-1\r\n" : "*0\r\n"));
  }
}

}  // namespace quoris::server::absent_watches_test
