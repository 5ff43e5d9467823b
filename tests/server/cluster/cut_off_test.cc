// A node that hears no majority: what it refuses at once, and what it goes on with.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "server/cluster/shared_data.h"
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

namespace {

// The third node is cut off and deposed, while a SET NX of its client that changed nothing there
// waits to be confirmed, and the command `behind` it. The next primary removes the key, which is
// returned.
std::string begin_at_deposed(ThreeMembers& members, DurableMachine::Client& client,
                             std::initializer_list<std::string_view> behind = {}) {
  std::string key = members.key_led_by(2);
  REQUIRE(members.ask(0, {"SET", key, "old"}) == "+OK\r\n");
  members.world.isolate(2);
  members.machine(2).send(client, {"SET", key, "new", "NX"});
  if (behind.size() > 0) members.machine(2).send(client, behind);
  members.machine(2).turn();
  REQUIRE(members.run_until([&] { return has(members.ask(0, {"NODES"}), "DOWN"); }));
  members.run(100);
  REQUIRE(members.ask(0, {"DEL", key}) == ":1\r\n");
  return key;
}

}  // namespace

TEST_CASE("cut off: a write without effect that is asked again is no read", "[server]") {
  ThreeMembers members;
  DurableMachine::Client client = members.machine(2).connect();
  const std::string key = begin_at_deposed(members, client);
  members.world.mend();
  const auto has_key = [&](size_t index) {
    Node& node = members.machine(index).node();
    store::Keyspace& keyspace = node.store().db(node.shared_data()->database_of(key));
    return keyspace.find(keyspace.hashed(key)) != nullptr;
  };
  // The next primary runs it, and its answer is lost.
  for (int ms = 0; ms < 2'000 && !has_key(0) && !has_key(1); ++ms) members.run(1);
  REQUIRE((has_key(0) || has_key(1)));
  members.world.isolate(2);
  members.run(3'000);
  const std::string reply = client.received();
  CAPTURE(reply);
  CHECK(reply.starts_with("-UNCERTAIN "));
  client.handler->on_closed();
}

TEST_CASE("cut off: what is asked again doesn't run behind a later read", "[server]") {
  ThreeMembers members;
  DurableMachine::Client client = members.machine(2).connect();
  // MGET goes by the coordinator even where the key is led, and SET doesn't.
  const std::string key = begin_at_deposed(members, client, {"MGET", members.key_led_by(2)});
  members.world.mend();
  members.run(3'000);
  const std::string reply = client.received();
  CAPTURE(reply);
  CHECK(reply.starts_with("-NOPRIMARY "));
  CHECK(reply.ends_with("*1\r\n$-1\r\n"));
  CHECK(members.ask(0, {"GET", key}) == "$-1\r\n");
  client.handler->on_closed();
}

TEST_CASE("cut off: what is asked again keeps the level at which it came", "[server]") {
  ThreeMembers members;
  DurableMachine::Client client = members.machine(2).connect();
  static_cast<void>(begin_at_deposed(members, client, {"CONSISTENCY", "ONE"}));
  members.world.mend();
  members.run(3'000);
  CHECK(client.received() == "+OK\r\n+OK\r\n");
  LevelCounts& levels = members.machine(2).node().stats().levels;
  CHECK(levels.at({.level = Level::quorum, .is_write = true}).answered == 1);
  CHECK(levels.at({.level = Level::one, .is_write = true}).answered == 0);
  client.handler->on_closed();
}

TEST_CASE("cut off: what is asked again doesn't run behind a later write at ANY", "[server]") {
  ThreeMembers members;
  member::Replication& replication = members.machine(2).node().shared_data()->replication();
  REQUIRE(members.run_until([&] { return replication.requests().may_owe(); }));
  DurableMachine::Client client = members.machine(2).connect();
  const std::string key =
      begin_at_deposed(members, client, {"CONSISTENCY", "ANY", "DEL", members.key_led_by(2)});
  members.world.mend();
  members.run(3'000);
  const std::string reply = client.received();
  CAPTURE(reply);
  CHECK(reply.starts_with("-NOPRIMARY "));
  CHECK(members.ask(0, {"GET", key}) == "$-1\r\n");
  client.handler->on_closed();
}

TEST_CASE("cut off: a write at ANY doesn't pass what its connection has under way", "[server]") {
  ThreeMembers members;
  member::Replication& replication = members.machine(2).node().shared_data()->replication();
  REQUIRE(members.run_until([&] { return replication.requests().may_owe(); }));
  const std::string key = members.key_led_by(0);
  DurableMachine::Client client = members.machine(2).connect();
  members.world.isolate(2);
  members.run(500);
  members.machine(2).send(client, {"INCR", key});
  REQUIRE(members.run_until([&] { return replication.is_cut_off(); }, 1'500));
  members.machine(2).send(client, {"CONSISTENCY", "ANY", "SET", key, "100"});
  members.machine(2).turn();
  members.world.mend();
  members.run(3'000);
  const std::string reply = client.received();
  CAPTURE(reply);
  // The INCR did run, when the cut was over.
  CHECK(reply.starts_with(":1\r\n" + std::string(kUnavailable)));
  CHECK(members.ask(0, {"GET", key}) == "$1\r\n1\r\n");
  client.handler->on_closed();
}

TEST_CASE("cut off: a write at ANY ends the reads that its connection has under way", "[server]") {
  ThreeMembers members;
  member::Replication& replication = members.machine(2).node().shared_data()->replication();
  REQUIRE(members.run_until([&] { return replication.requests().may_owe(); }));
  const std::string key = members.key_led_by(0);
  DurableMachine::Client client = members.machine(2).connect();
  members.world.isolate(2);
  members.run(3'000);
  REQUIRE(members.machine(2).at_once(client, {"CONSISTENCY", "ANY"}) == "+OK\r\n");

  SECTION("that nobody waits for") {
    members.machine(2).send(client, {"WAITCONVERGED", "100"});
    members.run(200);
    members.machine(2).send(client, {"SET", key, "1"});
    members.run(100);
    CHECK(client.received() == ":0\r\n+OK\r\n");
  }

  SECTION("that would see it if the cut ended") {
    members.machine(2).send(client, {"DBSIZE"});
    members.machine(2).send(client, {"SET", key, "1"});
    members.machine(2).turn();
    members.world.mend();
    members.run(3'000);
    const std::string reply = client.received();
    CAPTURE(reply);
    CHECK(reply.starts_with("-"));
    CHECK(reply.ends_with("\r\n+OK\r\n"));
    CHECK(members.ask(0, {"GET", key}) == "$1\r\n1\r\n");
  }
  client.handler->on_closed();
}

TEST_CASE("cut off: what a wait has left behind holds up no write at ANY", "[server]") {
  ThreeMembers members;
  member::Replication& replication = members.machine(2).node().shared_data()->replication();
  REQUIRE(members.run_until([&] { return replication.requests().may_owe(); }));
  DurableMachine::Client client = members.machine(2).connect();
  REQUIRE(members.machine(2).at_once(client, {"CONSISTENCY", "ANY"}) == "+OK\r\n");
  members.world.isolate(2);
  members.machine(2).send(client, {"WAIT", "1", "100"});
  members.run(200);
  members.machine(2).send(client, {"SET", members.key_led_by(0), "1"});
  members.run(100);
  REQUIRE_FALSE(replication.is_cut_off());
  CHECK(client.received() == ":0\r\n+OK\r\n");
  client.handler->on_closed();
}

}  // namespace quoris::server
