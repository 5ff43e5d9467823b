// A node whose file system has failed still stops.
#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/durable_machine.h"

namespace quoris::server::failed_disk_test {
namespace {

using Operation = sim::SimDisk::Operation;

class Machine : public DurableMachine {
 public:
  Machine(std::string_view appendonly, std::string_view appendfsync) {
    set("appendonly", appendonly);
    set("appendfsync", appendfsync);
    set("save", "3600 1");
    REQUIRE(start());
    REQUIRE(ask({"SET", "a", "1"}) == "+OK\r\n");
  }

  void fail(std::initializer_list<Operation> operations, Errc code = Errc::io) {
    for (const Operation each : operations) disk().fail(each, {.code = code, .count = 1'000'000});
  }

  bool stops(const NodeControl::Shutdown& how = {.save = {}, .is_signal = true}) {
    node().shutdown(how, [] {});
    for (int ms = 0; ms < 5'000 && edge().stopped_with == -1; ++ms) advance_ms(1);
    return edge().stopped_with == 0;
  }
};

TEST_CASE("failed disk: a signal stops the node", "[durability]") {
  fails_with("server: a failed disk cancels SIGTERM");
  const char* const appendonly = GENERATE("yes", "no");
  const char* const appendfsync = GENERATE("always", "everysec");
  Machine machine(appendonly, appendfsync);
  machine.fail({Operation::create, Operation::write, Operation::sync, Operation::rename});
  if (GENERATE(true, false)) machine.ask({"SET", "b", "1"});
  CHECK(machine.stops());
}

TEST_CASE("failed disk: a stop gives up a snapshot that waits for the log", "[durability]") {
  Machine machine("yes", "no");
  machine.fail({Operation::sync});
  CHECK(machine.stops());
}

TEST_CASE("failed disk: a stop gives up its last fsync", "[durability]") {
  fails_with("server: a stop retries its last fsync for ever");
  Machine machine("yes", "no");
  machine.fail({Operation::sync});
  CHECK(machine.stops({.save = false}));
}

TEST_CASE("failed disk: a full one keeps the only copy of the data running", "[durability]") {
  Machine machine("no", "always");
  machine.fail({Operation::rename}, Errc::no_space);
  CHECK_FALSE(machine.stops());
  machine.disk().heal();
  CHECK(machine.stops());
}

}  // namespace
}  // namespace quoris::server::failed_disk_test
