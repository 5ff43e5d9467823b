// The rate of a snapshot while commits wait for the same disk.
#include <catch2/catch.hpp>

#include "tests/server/durable_machine.h"

namespace quoris::server::snapshot_pace_test {

TEST_CASE("snapshot pace: durable commits slow a snapshot, unless the disk is tight",
          "[durability]") {
  DurableMachine machine;
  bool is_paced = false;
  SECTION("the default") { is_paced = true; }
  SECTION("commits need no fsync") { machine.set("appendfsync", "everysec"); }
  SECTION("the disk is tight") { machine.disk().set_capacity(uint64_t{200} << 20); }
  machine.set("auto-aof-rewrite-percentage", "0");
  REQUIRE(machine.start());
  for (int key = 0; key < 400; ++key) {
    REQUIRE(machine.ask({"SETRANGE", std::to_string(key), "59999", "x"}) == ":60000\r\n");
  }
  const Saving& saving = machine.node().storage().durability().saving();
  DurableMachine::Client client = machine.connect();
  machine.send(client, {"BGSAVE"});
  machine.turn();
  uint64_t took_ms = 0;
  for (; saving.is_walking() && took_ms < 1'000; ++took_ms) {
    machine.send(client, {"INCR", "commits"});
    machine.advance_ms(1);
  }
  // 24 MB take 300 ms at the limited rate.
  CHECK(took_ms > 0);
  CHECK((took_ms > 200) == is_paced);
  CHECK(took_ms < 400);
}

}  // namespace quoris::server::snapshot_pace_test
