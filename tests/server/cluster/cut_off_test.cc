// A node that hears no majority: what it refuses at once, and what it goes on with.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "routing/shared_data.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

constexpr std::string_view kUnavailable = "-UNAVAILABLE nothing was done";

// A key with its primary on that node, or on another one.
std::string key_led(ThreeMembers& members, size_t index, bool is_led) {
  const SharedData& data = *members.machine(index).node().shared_data();
  for (int i = 0;; ++i) {
    std::string key = fmt::format("{}", i);
    if (data.is_led_here(data.database_of(key)) == is_led) return key;
  }
}

}  // namespace

TEST_CASE("cut off: a node refuses at every level what only a primary may do", "[server]") {
  ThreeMembers members;
  const std::string led = key_led(members, 2, true);
  const std::string other = key_led(members, 2, false);
  for (const std::string& key : {led, other}) {
    REQUIRE(members.ask(0, {"SET", key, "1"}) == "+OK\r\n");
  }
  members.world.isolate(2);
  members.run(3'000);
  DurableMachine::Client client = members.machine(2).connect();
  const auto at_once = [&](std::initializer_list<std::string_view> words) {
    return members.machine(2).at_once(client, words);
  };
  for (const std::string& key : {led, other}) {
    for (const std::string_view level : {"ANY", "ONE", "QUORUM", "STRONG", "ALL"}) {
      CAPTURE(key, level);
      REQUIRE(at_once({"CONSISTENCY", level}) == "+OK\r\n");
      CHECK(at_once({"INCR", key}).starts_with(kUnavailable));
      CHECK(at_once({"WATCH", key}).starts_with(kUnavailable));
      REQUIRE(at_once({"UNWATCH"}) == "+OK\r\n");  // or the EXEC would answer nil
      REQUIRE(at_once({"MULTI"}) == "+OK\r\n");
      REQUIRE(at_once({"INCR", key}) == "+QUEUED\r\n");
      CHECK(at_once({"EXEC"}).starts_with(kUnavailable));
      CHECK(at_once({"EXEC"}) == "-ERR EXEC without MULTI\r\n");
    }
    CHECK(at_once({"CONSISTENCY", "ONE", "GET", key}) == "$1\r\n1\r\n");
    CHECK(members.ask(2, {"CONSISTENCY", "ONE", "SET", key, "2"}) == "+OK\r\n");
  }
  client.handler->on_closed();
  members.world.mend();
  CHECK(members.ask(0, {"WAITCONVERGED", "4000"}) == ":1\r\n");
  CHECK(members.ask(0, {"GET", led}) == "$1\r\n2\r\n");
  CHECK(members.ask(2, {"GET", other}) == "$1\r\n2\r\n");
}

TEST_CASE("cut off: a node whose disk fails as well refuses like any other", "[server]") {
  ThreeMembers members;
  sim::SimDisk& disk = members.world.node(2).disk();
  disk.fail(sim::SimDisk::Operation::write, {.count = sim::SimDisk::kUnlimited});
  REQUIRE(members.ask(0, {"CONFIG", "SET", "replication-factor", "2"}) == "+OK\r\n");
  REQUIRE(members.run_until([&] { return has(members.ask(0, {"NODES"}), "STALE"); }));
  members.world.isolate(2);
  members.run(5'000);
  DurableMachine::Client client = members.machine(2).connect();
  CHECK(members.machine(2).at_once(client, {"GET", "foo"}).starts_with(kUnavailable));
  client.handler->on_closed();
  disk.stop_failing(sim::SimDisk::Operation::write);
  members.world.mend();
  CHECK(members.run_until([&] { return members.ask(2, {"GET", "foo"}) == "$-1\r\n"; }, 30'000));
}

}  // namespace quoris::server
