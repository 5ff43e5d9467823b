// Commands of one connection keep their order and their level when its node is cut off.
#include <catch2/catch.hpp>

#include "routing/shared_data.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

// A client of the third node.
struct ThirdsClient {
  ~ThirdsClient() { client.handler->on_closed(); }

  member::Replication& replication() {
    return members.machine(2).node().shared_data()->replication();
  }

  void send(std::initializer_list<std::string_view> words) {
    members.machine(2).send(client, words);
    members.machine(2).turn();
  }

  void await_hinting() {
    REQUIRE(members.run_until([this] { return replication().requests().may_store_hints(); }));
  }

  void cut_at_any(uint64_t for_ms) {
    await_hinting();
    REQUIRE(members.machine(2).at_once(client, {"CONSISTENCY", "ANY"}) == "+OK\r\n");
    members.world.isolate(2);
    members.run(for_ms);
  }

  // The node is cut off and deposed, while a SET NX of `own` that changed nothing there waits to be
  // confirmed, and the command `behind` it. The next primary removes the key.
  void depose(std::initializer_list<std::string_view> behind = {}) {
    REQUIRE(members.ask(0, {"SET", own, "old"}) == "+OK\r\n");
    members.world.isolate(2);
    send({"SET", own, "new", "NX"});
    if (behind.size() > 0) send(behind);
    REQUIRE(members.run_until([this] { return has(members.ask(0, {"NODES"}), "DOWN"); }));
    members.run(100);
    REQUIRE(members.ask(0, {"DEL", own}) == ":1\r\n");
  }

  // Ends the cut. Returns what the client has got when no request is open any more.
  std::string mend() {
    members.world.mend();
    members.run(3'000);
    return client.received();
  }

  ThreeMembers members;
  DurableMachine::Client client = members.machine(2).connect();
  const std::string own = members.key_led_by(2);
  const std::string other = members.key_led_by(0);
};

using Catch::EndsWith;
using Catch::StartsWith;

}  // namespace

TEST_CASE_METHOD(ThirdsClient, "order in cuts: a write without effect is asked again as a write",
                 "[server]") {
  depose();
  members.world.mend();
  const auto has_key = [&](size_t index) {
    Node& node = members.machine(index).node();
    store::Keyspace& keyspace = node.storage().store().db(node.shared_data()->database_of(own));
    return keyspace.find(keyspace.hashed(own)) != nullptr;
  };
  // The next primary runs it, and its answer is lost.
  for (int ms = 0; ms < 2'000 && !has_key(0) && !has_key(1); ++ms) members.run(1);
  REQUIRE((has_key(0) || has_key(1)));
  members.world.isolate(2);
  members.run(3'000);
  CHECK_THAT(client.received(), StartsWith("-UNCERTAIN "));
}

TEST_CASE_METHOD(ThirdsClient, "order in cuts: a write is retried in front of later commands",
                 "[server]") {
  SECTION("a read") {
    // SET runs in place, and MGET doesn't.
    depose({"MGET", own});
    CHECK(mend() == "+OK\r\n*1\r\n$3\r\nnew\r\n");
  }

  SECTION("a write at ANY") {
    await_hinting();
    depose({"CONSISTENCY", "ANY", "DEL", own});
    CHECK(mend() == "+OK\r\n:1\r\n");
    CHECK(members.ask(0, {"GET", own}) == "$-1\r\n");
  }
}

TEST_CASE_METHOD(ThirdsClient, "order in cuts: what is asked again keeps its level", "[server]") {
  depose({"CONSISTENCY", "ONE"});
  CHECK(mend() == "+OK\r\n+OK\r\n");
  LevelCounts& levels = members.machine(2).node().runtime().stats().levels;
  CHECK(levels.at({.level = Level::quorum, .is_write = true}).answered == 1);
  CHECK(levels.at({.level = Level::one, .is_write = true}).answered == 0);
}

TEST_CASE_METHOD(ThirdsClient, "order in cuts: a write at ANY passes no open write", "[server]") {
  cut_at_any(500);
  send({"INCR", other});
  REQUIRE(members.run_until([&] { return replication().is_cut_off(); }, 1'500));
  send({"SET", other, "100"});
  // The INCR does run, when the cut is over.
  CHECK_THAT(mend(), StartsWith(":1\r\n-UNAVAILABLE "));
  CHECK(members.ask(0, {"GET", other}) == "$1\r\n1\r\n");
}

TEST_CASE_METHOD(ThirdsClient, "order in cuts: a write at ANY ends reads that would see it",
                 "[server]") {
  cut_at_any(3'000);
  send({"DBSIZE"});
  send({"SET", other, "1"});
  CHECK_THAT(mend(),
             (StartsWith("-UNAVAILABLE ") || StartsWith("-NOPRIMARY ")) && EndsWith("\r\n+OK\r\n"));
  CHECK(members.ask(0, {"GET", other}) == "$1\r\n1\r\n");
}

TEST_CASE_METHOD(ThirdsClient, "order in cuts: a wait that is over holds up no write at ANY",
                 "[server]") {
  const bool knows_of_cut = GENERATE(false, true);
  cut_at_any(knows_of_cut ? 3'000 : 0);

  SECTION("WAIT") { send({"WAIT", "1", "100"}); }

  SECTION("WAITCONVERGED") { send({"WAITCONVERGED", "100"}); }
  members.run(200);
  send({"SET", other, "1"});
  members.run(100);
  REQUIRE(replication().is_cut_off() == knows_of_cut);
  CHECK(client.received() == ":0\r\n+OK\r\n");
}

}  // namespace quoris::server
