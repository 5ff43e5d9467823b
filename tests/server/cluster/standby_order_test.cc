// A sharded standby shows its source's writes in their order, to readers and in exports.
#include <catch2/catch.hpp>
#include <string>

#include "tests/fails_with.h"
#include "tests/server/cluster/following_members.h"

namespace quoris::server::replica_test {
namespace {

// Node 2 has no memory for the item, so the other partitions are ahead of its own.
struct StandbyWithHole : FollowingMembers {
  StandbyWithHole() {
    copy(dump({{pointer, "1"}}));
    fill_memory(2);
    write_all(TestClient::request_of({"SET", item, "stored-item"}) +
              TestClient::request_of({"DEL", pointer}));
    run(300);
  }

  void make_room() { machine(2).set("maxmemory", "0"); }

  const std::string item = key_led_by(2);
  const std::string pointer = key_led_by(0);
};

}  // namespace

TEST_CASE("standby order: a reply waits for the earlier writes of other partitions", "[replica]") {
  fails_with("server: a standby's reader sees a later write first");
  StandbyWithHole members;
  InlineClient reader(members, GENERATE(size_t{0}, kHome));
  const std::string read =
      GENERATE("EXISTS {}", "MULTI;EXISTS {};EXEC", "CONSISTENCY ALL EXISTS {}",
               "EVAL \"return redis.call('EXISTS', KEYS[1])\" 1 {}");
  CHECK(reader.ask(fmt::format(fmt::runtime(read), members.pointer) + ";PING", 300).empty());
  members.make_room();
  members.run(1'500);
  CHECK(reader.received().ends_with(":0 +PONG"));
  CHECK(reader.ask("EXISTS " + members.item) == ":1");
}

TEST_CASE("standby order: a lasting hole fails reads at QUORUM, and no other command",
          "[replica]") {
  StandbyWithHole members;
  InlineClient reader(members, 0);
  CHECK(reader.ask("PING") == "+PONG");
  CHECK(reader.ask("EXISTS").starts_with("-ERR wrong number"));
  CHECK(reader.ask("SCRIPT LOAD return", 700).starts_with("$40"));
  CHECK(reader.ask("EXISTS " + members.pointer, 3'000).starts_with("-TRYAGAIN some partitions"));
  InlineClient relaxed(members, 0);
  CHECK(relaxed.ask("CONSISTENCY ONE;EXISTS " + members.pointer) == "+OK :0");
}

TEST_CASE("standby order: a full standby without a hole stays readable", "[replica]") {
  FollowingMembers members;
  const std::string key = members.key_led_by(0);
  members.copy(dump({{key, "1"}}));
  members.fill_memory(2);
  members.write({"SET", members.key_led_by(2), "refused"});
  members.run(5'000);  // checkpoints pass the refused write in other partitions
  CHECK(InlineClient(members, 0).ask("EXISTS " + key, 500) == ":1");
}

TEST_CASE("standby order: the next holder and a promotion release held replies", "[replica]") {
  FollowingMembers members;
  const std::string key = members.key_led_by(0);
  members.copy(dump({{key, "1"}}));
  for (const size_t node : {0, 2}) members.machine(node).set("request-timeout", "20000");
  InlineClient reader(members, 0);
  members.kill(kHome);
  CHECK(reader.ask("EXISTS " + key).empty());
  if (GENERATE(false, true)) InlineClient(members, 2).ask("REPLICAOF NO ONE FORCE", 2'000);
  members.run(5'000);
  CHECK(reader.received() == ":1");
}

TEST_CASE("standby order: an export is one moment of the source", "[replica]") {
  fails_with("server: a standby's export has holes");
  StandbyWithHole members;
  InlineClient tool(members, 0);
  std::string file = tool.ask("REPLCONF capa eof;SYNC", 500);
  members.make_room();
  members.run(3'000);
  file += tool.received();
  CHECK(has(file, "stored-item"));
}

}  // namespace quoris::server::replica_test
