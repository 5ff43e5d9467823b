// A cluster without keys that has never synced is promoted only by force, whichever node is asked.
#include <catch2/catch.hpp>
#include <cstdint>

#include "tests/fails_with.h"
#include "tests/server/cluster/inline_client.h"

namespace quoris::server::empty_standby_test {
namespace {

constexpr size_t kHome = 1;

TEST_CASE("cluster replicaof: a node with a stale map promotes no empty standby", "[replica]") {
  fails_with("server: a node with a stale map promotes an empty standby");
  ThreeMembers members;
  members.world.isolate(2);
  members.run(3'000);
  REQUIRE(members.ask(kHome, {"REPLICAOF", "source", "6379"}) == "+OK\r\n");
  InlineClient client(members, 2);
  members.world.mend();
  CHECK_THAT(client.ask("REPLICAOF NO ONE", 5'000), Catch::Contains("has not synced"));
  CHECK(client.ask("REPLICAOF NO ONE FORCE", 2'000) == "+OK");
}

TEST_CASE("cluster replicaof: a node with stale keys promotes no empty standby", "[replica]") {
  fails_with("server: a node with stale keys promotes an empty standby");
  ThreeMembers members(0, GENERATE(uint16_t{0}, ThreeMembers::kPartitions));
  REQUIRE(members.ask(0, {"SET", "deleted", "1"}) == "+OK\r\n");
  members.run(100);
  members.world.isolate(2);
  members.run(5'000);
  REQUIRE(members.ask(0, {"DEL", "deleted"}) == ":1\r\n");
  REQUIRE(members.ask(kHome, {"REPLICAOF", "source", "6379", "FORCE"}) == "+OK\r\n");
  InlineClient client(members, 2);
  members.world.mend();
  CHECK_THAT(client.ask("REPLICAOF NO ONE", 5'000), Catch::Contains("has not synced"));
  CHECK(client.ask("REPLICAOF NO ONE FORCE", 2'000) == "+OK");
}

TEST_CASE("cluster replicaof: only the primaries' keys let a promotion undo REPLICAOF",
          "[replica]") {
  ThreeMembers members;
  REQUIRE(members.ask(0, {"SET", "own", "1"}) == "+OK\r\n");
  members.run(3'000);
  // The members go on reporting the key for a while.
  const bool is_empty = GENERATE(false, true);
  if (is_empty) REQUIRE(members.ask(0, {"DEL", "own"}) == ":1\r\n");
  REQUIRE(members.ask(kHome, {"REPLICAOF", "source", "6379", "FORCE"}) == "+OK\r\n");
  CHECK_THAT(members.ask(kHome, {"REPLICAOF", "NO", "ONE"}),
             Catch::StartsWith(is_empty ? "-ERR this standby is empty" : "+OK"));
}

}  // namespace
}  // namespace quoris::server::empty_standby_test
