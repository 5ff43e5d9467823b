// SWAPDB of large databases logs and replicates one record.
#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/cluster/inline_client.h"

namespace quoris::server::swap_record_test {

namespace {

// Writes 10 MB, which is enough for a swap record even during a resync.
constexpr std::string_view kFill =
    "local v = string.rep('v', 10000) for i = 1, 1000 do redis.call('SET', i, v) end return 1";

member::Replication& replication_at(Members& members, size_t index) {
  return members.machine(index).node().shared_data()->replication();
}

// Returns the number of keys in the node's own replica of databases 0 and 1.
std::string sizes_at(Members& members, size_t index) {
  const auto size = [&](uint16_t number) {
    const DbIndex db = replication_at(members, index).keyspace(PartitionIndex{0}, DbIndex{number});
    return std::to_string(members.machine(index).node().storage().store().db(db).size());
  };
  return size(0) + ' ' + size(1);
}

}  // namespace

TEST_CASE("swap record: replicas and clients follow it", "[server]") {
  ThreeMembers members(0, 1);
  REQUIRE(members.ask(0, {"EVAL", kFill, "0"}) == ":1\r\n");
  InlineClient client(members, 0);
  InlineClient worker(members, 1);
  InlineClient watcher(members, 2);
  client.ask("RPUSH q job", 500);
  REQUIRE(worker.ask("SELECT 1;BLPOP q 0") == "+OK");
  watcher.ask("HELLO 3;CLIENT TRACKING ON", 200);
  watcher.ask("STRLEN 1;WATCH 1");
  const persistence::AppendLog& log = *members.machine(2).node().storage().durability().log();
  const uint64_t before = raw(log.appended());
  CHECK(client.ask("SWAPDB 0 1;DBSIZE") == "+OK :0");
  CHECK(raw(log.appended()) - before < 1'000);
  CHECK(has(worker.received(), "job"));
  CHECK(has(watcher.received(), "invalidate"));
  CHECK(watcher.ask("MULTI;SET x 1;EXEC") == "+OK +QUEUED _");

  // One snapshot begins after a swap, and is running during the next.
  client.ask("SET a 1;SWAPDB 0 1;BGSAVE;SET b 1;SWAPDB 1 0;SET c 1", 1'000);
  for (const size_t node : {0, 1, 2}) {
    CHECK(sizes_at(members, node) == "2 1001");
    members.kill(node);
    REQUIRE(members.begin_life(node));
    CHECK(sizes_at(members, node) == "2 1001");
  }
}

TEST_CASE("swap record: a few hundred small keys are not rewritten", "[server]") {
  ThreeMembers members(0, 1);
  REQUIRE(members.ask(0, {"EVAL", "for i = 1, 300 do redis.call('SET', i, i) end return 1", "0"}) ==
          ":1\r\n");
  members.run(100);
  const persistence::AppendLog& log = *members.machine(2).node().storage().durability().log();
  const uint64_t before = raw(log.appended());
  REQUIRE(members.ask(0, {"SWAPDB", "0", "1"}) == "+OK\r\n");
  members.run(100);
  CHECK(raw(log.appended()) - before < 1'000);
  CHECK(sizes_at(members, 2) == "0 300");
}

TEST_CASE("swap record: a resync starts again", "[server]") {
  fails_with("data: a resync continues after a swap");
  ThreeMembers members(0, 1);
  members.machine(0).set("repl-backlog-size", "16kb");
  members.kill(2);
  REQUIRE(members.ask(0, {"EVAL", kFill, "0"}) == ":1\r\n");
  static_cast<void>(members.begin_life(2));
  const auto received = [&] {
    return replication_at(members, 2).status().total.resync_keys_received;
  };
  InlineClient client(members, 0);
  const auto is_resyncing = [&] {
    return replication_at(members, 2).status().resyncs.incoming > 0;
  };
  for (int ms = 0; ms < 10'000 && received() == 0; ++ms) members.run(1);
  REQUIRE((is_resyncing() && received() < 1000));
  client.send("SWAPDB 0 1");
  REQUIRE(members.run_until(
      [&] { return replication_at(members, 2).replica(PartitionIndex{0}).is_in_sync; }));
  members.run(100);
  CHECK(sizes_at(members, 2) == "0 1000");
}

TEST_CASE("swap record: an older hint loses", "[server]") {
  fails_with("data: an older hint overwrites a swapped key");
  ThreeMembers members(0, 1);
  REQUIRE(members.ask(0, {"EVAL", kFill, "0"}) == ":1\r\n");
  InlineClient client(members, 0);
  client.ask("SELECT 1;SET k swapped;SELECT 0", 2'000);
  members.world.isolate(2);
  REQUIRE(InlineClient(members, 2).ask("CONSISTENCY ANY;SET k hint;SET absent hint") ==
          "+OK +OK +OK");
  REQUIRE(client.ask("SWAPDB 0 1") == "+OK");
  members.world.mend();
  REQUIRE(
      members.run_until([&] { return replication_at(members, 2).status().pending_hints == 0; }));
  CHECK(client.ask("MGET k absent") == "*2 $7 swapped $-1");
}

TEST_CASE("swap record: a standalone snapshot may begin in the turn of a swap", "[server]") {
  DurableMachine machine;
  REQUIRE(machine.start());
  DurableMachine::Client client = machine.connect();
  machine.send(client, {"SET", "k", "1"});
  machine.send(client, {"SWAPDB", "0", "1"});
  machine.send(client, {"BGSAVE"});
  machine.advance_ms(500);
  machine.kill();
  REQUIRE(machine.start());
  CHECK(machine.ask({"DBSIZE"}) == ":0\r\n");
}

}  // namespace quoris::server::swap_record_test
