// RENAME, MOVE and COPY of a large value log and replicate only the two names, where that is safe.
#include <catch2/catch.hpp>

#include "cluster/data/replicator.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::large_rename_test {
namespace {

constexpr size_t kValueBytes = 300'000;
constexpr std::string_view kFill =
    "for i = 1, 300 do redis.call('HSET', KEYS[1], i, string.rep('v', 1000)) end return 1";
constexpr std::string_view kLengthInThirdDatabase =
    "redis.call('SELECT', 3) return redis.call('HLEN', KEYS[1])";

uint64_t logged(DurableMachine& machine) {
  return raw(machine.node().storage().durability().log()->appended());
}

}  // namespace

TEST_CASE("large rename: a restart finds the value, whenever a snapshot began", "[server]") {
  const size_t saves_at = GENERATE(0U, 1U, 2U, 3U, 4U, 5U);
  DurableMachine machine;
  REQUIRE(machine.start());
  REQUIRE(machine.ask({"EVAL", kFill, "1", "0"}) == ":1\r\n");
  const uint64_t before = logged(machine);
  DurableMachine::Client client = machine.connect();
  for (size_t i = 0; i < 5; ++i) {
    if (i == saves_at) machine.send(client, {"BGSAVE"});
    if (i < 4) machine.send(client, {"RENAME", std::to_string(i), std::to_string(i + 1)});
  }
  machine.advance_ms(500);
  CHECK((logged(machine) - before) / kValueBytes == 4 - std::min<size_t>(saves_at, 4));
  REQUIRE(machine.ask({"RENAME", "4", "last"}) == "+OK\r\n");
  CHECK(machine.node().storage().durability().directory()->format() == store::DataFormat::renames);
  machine.kill();
  REQUIRE(machine.start());
  CHECK(machine.ask({"HLEN", "last"}) == ":300\r\n");
  CHECK(machine.ask({"DBSIZE"}) == ":1\r\n");
}

TEST_CASE("large rename: MOVE logs the value only during a snapshot", "[server]") {
  const bool is_saving = GENERATE(false, true);
  DurableMachine machine;
  REQUIRE(machine.start());
  REQUIRE(machine.ask({"EVAL", kFill, "1", "k"}) == ":1\r\n");
  const uint64_t before = logged(machine);
  DurableMachine::Client client = machine.connect();
  if (is_saving) machine.send(client, {"BGSAVE"});
  machine.send(client, {"MOVE", "k", "3"});
  machine.advance_ms(500);
  CHECK((logged(machine) - before) / kValueBytes == (is_saving ? 1 : 0));
  machine.kill();
  REQUIRE(machine.start());
  CHECK(machine.node().storage().store().format() == store::DataFormat::key_moves);
  CHECK(machine.ask({"DBSIZE"}) == ":0\r\n");
  CHECK(machine.ask({"EVAL", kLengthInThirdDatabase, "1", "k"}) == ":300\r\n");
}

TEST_CASE("large rename: replicas follow MOVE and COPY without the value", "[server]") {
  const bool copies = GENERATE(false, true);
  ThreeMembers members;
  const std::string key = members.key_led_by(1);
  REQUIRE(members.ask(0, {"EVAL", kFill, "1", key}) == ":1\r\n");
  members.run(50);
  const uint64_t before = logged(members.machine(2));
  REQUIRE((copies ? members.ask(0, {"COPY", key, key, "DB", "3"})
                  : members.ask(0, {"MOVE", key, "3"})) == ":1\r\n");
  members.run(50);
  CHECK(logged(members.machine(2)) - before < 1'000);
  members.check_replicas();
  members.kill(2);
  static_cast<void>(members.begin_life(2));
  members.run(3'000);
  members.check_replicas();
  CHECK(members.ask(2, {"EVAL", kLengthInThirdDatabase, "1", key}) == ":300\r\n");
}

TEST_CASE("large rename: replicas follow it, also one that resyncs meanwhile", "[server]") {
  ThreeMembers members;
  const std::string tag = '{' + members.key_led_by(1) + '}';
  size_t renames = 0;
  const auto name = [&] { return tag + std::to_string(renames); };
  const auto rename = [&](DurableMachine::Client& client) {
    const std::string from = name();
    ++renames;
    members.machine(1).send(client, {"RENAME", from, name()});
    members.run(1);
  };
  DurableMachine::Client client = members.machine(1).connect();
  REQUIRE(members.ask(0, {"EVAL", kFill, "1", name()}) == ":1\r\n");
  const uint64_t before = logged(members.machine(2));
  rename(client);
  members.run(50);
  CHECK(logged(members.machine(2)) - before < 1'000);
  members.check_replicas();

  // The script is undone at the primary, and runs again at the sequencer.
  CHECK(members.ask(0, {"EVAL",
                        "redis.call('RENAME', KEYS[1], KEYS[2]) redis.call('SET', ARGV[1], 1) "
                        "return redis.call('RENAME', KEYS[2], KEYS[1])",
                        "2", name(), tag + "spare", members.key_led_by(2)}) == "+OK\r\n");

  members.kill(2);
  members.machine(1).set("repl-backlog-size", "16kb");
  REQUIRE(members.ask(1, {"EVAL", kFill, "1", name()}) == ":1\r\n");
  static_cast<void>(members.begin_life(2));
  DurableMachine::Client waiter = members.machine(0).connect();
  members.machine(0).send(waiter, {"WAITCONVERGED", "0"});
  const data::ResyncSender& sender =
      members.machine(1)
          .node()
          .shared_data()
          ->replication()
          .replicator()
          .partition(PartitionIndex{raw(members.machine(1).node().runtime().database_of(tag))})
          .replica()
          .resync_sender();
  for (int ms = 0; ms < 10'000 && sender.resync_count() == 0; ++ms) members.run(1);
  REQUIRE(sender.resync_count() == 1);
  const uint64_t before_resync = logged(members.machine(0));
  for (int i = 0; i < 10; ++i) rename(client);
  CHECK(logged(members.machine(0)) - before_resync < kValueBytes);
  // The resync ends although the renames go on.
  for (int i = 0; i < 5'000 && waiter.record->received.empty(); ++i) rename(client);
  CHECK(waiter.received() == ":1\r\n");
  members.run(100);
  members.check_replicas();
  CHECK(members.ask(2, {"CONSISTENCY", "ALL", "HLEN", name()}) == ":300\r\n");
}

}  // namespace quoris::server::large_rename_test
