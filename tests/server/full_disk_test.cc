// What an operator does about a disk that takes nothing more.
#include <catch2/catch.hpp>

#include "tests/server/durable_machine.h"

namespace quoris::server::full_disk_test {
namespace {

TEST_CASE("full disk: SHUTDOWN NOSAVE ends the node, SHUTDOWN alone doesn't", "[server]") {
  DurableMachine machine;
  REQUIRE(machine.start());
  REQUIRE(machine.ask({"SET", "a", "1"}) == "+OK\r\n");
  machine.advance_ms(2'000);
  machine.disk().set_capacity(machine.disk().bytes_used());
  CHECK(machine.ask({"SET", "b", "1"}).starts_with("-UNCERTAIN "));
  REQUIRE(machine.node().storage().durability().log_fails());
  CHECK(machine.ask({"SHUTDOWN"}).starts_with("-ERR Errors trying to SHUTDOWN"));
  CHECK(machine.edge().stopped_with == -1);
  auto client = machine.connect();
  machine.send(client, {"SHUTDOWN", "NOSAVE"});
  machine.advance_ms(1'000);
  CHECK(machine.edge().stopped_with == 0);
  machine.kill();
  machine.disk().set_capacity(sim::SimDisk::kUnlimited);
  REQUIRE(machine.start());
  CHECK(machine.ask({"GET", "a"}) == "$1\r\n1\r\n");
}

}  // namespace
}  // namespace quoris::server::full_disk_test
