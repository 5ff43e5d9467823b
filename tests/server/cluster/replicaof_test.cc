// REPLICAOF in a cluster: the fence, the takeover of the link, and what readers see. The test plays
// the source.
#include "sites/replicaof/replicaof.h"

#include <array>
#include <catch2/catch.hpp>
#include <deque>
#include <string>
#include <vector>

#include "resp/link_frames.h"
#include "store/link_marker.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/following_members.h"
#include "tests/server/cluster/inline_client.h"
#include "tests/server/replica_source.h"

namespace quoris::server::replica_test {
namespace {

// It takes several blocks of a spill file, and more parcels than the applier holds.
std::string large_dump() {
  std::vector<std::pair<std::string, std::string>> keys;
  for (int i = 0; i < 1500; ++i) keys.emplace_back(fmt::format("{:060}", i), std::string(60, 'x'));
  return dump(keys);
}

}  // namespace

TEST_CASE("cluster replicaof: a holder that restarts after NO ONE changes nothing", "[replica]") {
  FollowingMembers members;
  members.copy(dump({{"old", "1"}}));
  members.kill(kHome);
  members.run(4'000);
  REQUIRE(members.ask(0, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  REQUIRE(members.ask(0, {"SET", "new", "2"}) == "+OK\r\n");
  static_cast<void>(members.begin_life(kHome));
  members.run(3'000);
  CHECK(members.sources[kHome].connections == 1);
  CHECK(members.ask(kHome, {"MGET", "old", "new"}) == "*2\r\n$1\r\n1\r\n$1\r\n2\r\n");
}

TEST_CASE("cluster replicaof: what a cut-off holder has sent is fenced", "[replica]") {
  fails_with("server: an ended link is not fenced");
  FollowingMembers members;
  members.copy(dump({}));
  const size_t leader = members.world.leader();
  const size_t other = leader == kHome ? 0 : leader;
  const std::string key = members.key_led_by(other);
  const std::string library = "#!lua name=lib\nredis.register_function('f', function() return ";
  ClientPause& pause = members.pause_holder();
  members.write({"SET", key, "source"});
  members.write({"FUNCTION", "LOAD", library + "1 end)"});
  members.await_stored();
  members.world.isolate(kHome);
  pause.end();
  REQUIRE(members.run_until([&] {
    return members.ask(other, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n";
  }));
  REQUIRE(members.ask(other, {"SET", key, "client"}) == "+OK\r\n");
  REQUIRE(members.ask(other, {"FUNCTION", "LOAD", "REPLACE", library + "2 end)"}) ==
          "$3\r\nlib\r\n");
  members.world.mend();
  members.run(5'000);
  CHECK(members.ask(other, {"GET", key}) == "$6\r\nclient\r\n");
  CHECK(members.ask(other, {"FCALL", "f", "0"}) == ":2\r\n");
  CHECK_FALSE(members.sources[kHome].is_connected());
}

TEST_CASE("cluster replicaof: uncertain commands are applied once, without a full copy",
          "[replica]") {
  FollowingMembers members;
  members.copy(dump({}));
  const std::string key = members.key_led_by(2);
  for (int i = 0; i < 20; ++i) members.write({"INCR", key});
  members.kill(2);
  for (int i = 0; i < 20; ++i) members.write({"INCR", key});
  members.await_stream();
  CHECK(members.ask(0, {"GET", key}) == "$2\r\n40\r\n");
  CHECK(members.sources[kHome].connections == 1);
}

TEST_CASE("cluster replicaof: another node continues the stream of a dead holder", "[replica]") {
  fails_with("server: no node takes over the link to a source");
  FollowingMembers members;
  members.copy(dump({{"n", "100"}}));
  members.write({"SET", "session", "x", "PXAT", "1"});
  for (int i = 0; i < 5; ++i) members.write({"INCR", "n"});
  members.await_stream();
  members.kill(kHome);
  CHECK(members.await_resume() == kFirstOffset + members.stream.size());
  CHECK(members.holder != kHome);
  members.say("+CONTINUE\r\n");
  members.write({"INCR", "n"});
  members.write({"PERSIST", "session"});  // no primary has expired it
  members.await_stream();
  CHECK(members.ask(2, {"MGET", "n", "session"}) == "*2\r\n$3\r\n106\r\n$1\r\nx\r\n");
}

TEST_CASE("cluster replicaof: commands across partitions are applied once", "[replica]") {
  FollowingMembers members;
  members.copy(dump({}));
  const std::string a = members.key_led_by(0);
  const std::string b = members.key_led_by(2);
  const auto write_rounds = [&] {
    for (int i = 0; i < 10; ++i) {
      members.write({"INCR", a});
      members.write({"RENAME", a, b});
      members.write({"MULTI"});
      members.write({"INCR", b});
      members.write({"COPY", b, a});
      members.write({"EXEC"});
    }
  };
  write_rounds();
  SECTION("when the holder is killed") {
    members.await_stream();
    members.kill(kHome);
    REQUIRE(members.await_resume() == kFirstOffset + members.stream.size());
    members.say("+CONTINUE\r\n");
  }
  SECTION("when another node is killed") { members.kill(GENERATE(size_t{0}, size_t{2})); }
  write_rounds();
  members.await_stream();
  CHECK(members.ask(members.holder, {"MGET", a, b}) == "*2\r\n$2\r\n40\r\n$2\r\n40\r\n");
  CHECK(members.sources[members.holder].connections == 1);
}

TEST_CASE("cluster replicaof: every node answers LOADING during a full copy", "[replica]") {
  fails_with("server: readers see a full copy in progress");
  FollowingMembers members;
  std::vector<std::pair<std::string, std::string>> keys;
  for (int i = 0; i < 50; ++i) keys.emplace_back(std::to_string(i), "x");
  const std::string file = dump(keys);
  const size_t half = file.size() / 2;
  members.say(fmt::format("+FULLRESYNC {} {}\r\n${}\r\n{}", kId, kFirstOffset, file.size(),
                          file.substr(0, half)));
  members.run(200);
  for (size_t i = 0; i < 3; ++i) {
    CHECK(members.ask(i, {"GET", "49"}).starts_with("-LOADING"));
    CHECK(members.ask(i, {"DBSIZE"}).starts_with("-LOADING"));
  }
  members.say(file.substr(half));
  members.await_stream();
  for (size_t i = 0; i < 3; ++i) CHECK(members.ask(i, {"GET", "49"}) == "$1\r\nx\r\n");
}

TEST_CASE("cluster replicaof: each part of a large value is applied once", "[replica]") {
  FollowingMembers members;
  for (size_t i = 0; i < 3; ++i) members.machine(i).set("maxmemory", "1mb");
  const std::string file = dump({}, replica_test::large_list('l', 400));
  members.say(fmt::format("+FULLRESYNC {} {}\r\n${}\r\n{}", kId, kFirstOffset, file.size(), file));
  REQUIRE(
      members.run_until([&] { return members.shows(members.holder, "master_link_problem:OOM"); }));
  for (size_t i = 0; i < 3; ++i) members.machine(i).set("maxmemory", "0");
  members.await_stream();
  CHECK(members.ask(0, {"LLEN", "l"}) == ":400\r\n");
  CHECK(members.ask(0, {"LINDEX", "l", "299"}).starts_with("$10000\r\n299."));
}

TEST_CASE("cluster replicaof: markers are not seen, counted or evicted", "[replica]") {
  FollowingMembers members;
  members.copy(dump({{"a", "1"}}));
  CHECK(members.ask(0, {"DBSIZE"}) == ":1\r\n");
  CHECK(members.ask(0, {"KEYS", "*"}) == "*1\r\n$1\r\na\r\n");
  CHECK(members.ask(0, {"RANDOMKEY"}) == "$1\r\na\r\n");
  DurableMachine& full = members.machine(0);
  for (const char* policy : {"volatile-ttl", "volatile-random"}) {
    full.set("maxmemory-policy", policy);
    full.host().heap_bytes = 1000;
    full.set("maxmemory", "10");
    members.run(200);
    full.set("maxmemory", "0");
    CHECK(has(members.ask(0, {"INFO", "stats"}), "\nevicted_keys:0\r"));
  }
  REQUIRE(members.ask(2, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  members.run(1'000);
  CHECK(has(members.ask(0, {"INFO", "stats"}), "\nexpired_keys:0\r"));
  size_t entries = 0;
  for (uint16_t i = 0; i < ThreeMembers::kPartitions; ++i) {
    entries += full.node().storage().store().db(DbIndex{i}).size();
  }
  CHECK(entries == 1);
}

TEST_CASE("cluster replicaof: readers never see half of a transaction", "[replica]") {
  fails_with("server: a transaction of the source is always split");
  FollowingMembers members;
  members.copy(dump({}));
  const std::string a = members.key_led_by(0);
  const std::string b = members.key_led_by(2);
  auto& world = members.world;
  world.network().set_quality(world.node(kHome).host(), world.node(2).host(),
                              {.latency_us = 100'000});
  members.write({"MULTI"});
  members.write({"SET", a, "1"});
  members.write({"SET", b, "1"});
  members.write({"EXEC"});
  // A reply is held until the transaction is applied, so each read has a connection of its own.
  std::deque<InlineClient> readers;
  for (int i = 0; i < 60; ++i) {
    readers.emplace_back(members, 0).send(fmt::format("EXISTS {} {}", a, b));
    members.run(20);
  }
  members.run(1'000);
  std::string count;
  for (InlineClient& reader : readers) {
    count = reader.received();
    CHECK((count == ":0" || count == ":2"));
  }
  CHECK(count == ":2");
}

TEST_CASE("cluster replicaof: a transaction without memory is retried as a whole", "[replica]") {
  FollowingMembers members;
  const std::string old = members.key_led_by(0);
  const std::string added = GENERATE(true, false) ? members.key_led_by(2) : "{" + old + "}new";
  members.copy(dump({{old, "1"}}));
  for (size_t i = 0; i < 3; ++i) members.fill_memory(i);
  members.write({"MULTI"});
  members.write({"DEL", old});
  members.write({"INCR", added});
  members.write({"EXEC"});
  members.run(500);
  CHECK(members.ask(0, {"MGET", old, added}) == "*2\r\n$1\r\n1\r\n$-1\r\n");
  for (size_t i = 0; i < 3; ++i) members.machine(i).set("maxmemory", "0");
  members.await_stream();
  CHECK(members.ask(0, {"MGET", old, added}) == "*2\r\n$-1\r\n$1\r\n1\r\n");
}

TEST_CASE("cluster replicaof: every node follows replica-serve-stale-data", "[replica]") {
  FollowingMembers members;
  for (size_t i = 0; i < 3; ++i) members.machine(i).set("replica-serve-stale-data", "no");
  const auto all_answer = [&](std::string_view reply) {
    for (size_t i = 0; i < 3; ++i) {
      CHECK(members.run_until([&] { return members.ask(i, {"GET", "k"}).starts_with(reply); }));
    }
  };
  all_answer("-MASTERDOWN ");
  members.copy(dump({{"k", "1"}}));
  all_answer("$1");
  members.sources[kHome].hang_up();
  all_answer("-MASTERDOWN ");
}

TEST_CASE("cluster replicaof: a failed transfer leaves the old data complete", "[replica]") {
  fails_with("server: a full sync flushes before its snapshot has arrived");
  FollowingMembers members;
  members.copy(dump({{"old", "1"}}));
  std::string file = large_dump();
  members.offer_snapshot(file.size());
  std::string problem;
  SECTION("the source is lost") {
    members.say(file.substr(0, file.size() - 1));
    CHECK(members.ask(0, {"GET", "old"}) == "$1\r\n1\r\n");
    members.sources[kHome].hang_up();
    problem = "closed";
  }
  SECTION("the checksum is wrong") {
    file[file.size() - 20] = 'y';
    members.say(file);
    problem = "can't be read";
  }
  SECTION("the disk is short") {
    members.machine(kHome).disk().set_capacity(uint64_t{15} << 20);
    members.say(file);
    problem = "can't be stored";
  }
  members.run(200);
  CHECK(members.shows(0, problem));
  CHECK(members.ask(0, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  CHECK(members.ask(0, {"KEYS", "*"}) == "*1\r\n$3\r\nold\r\n");
}

TEST_CASE("cluster replicaof: a received snapshot is loaded without its source", "[replica]") {
  FollowingMembers members;
  members.copy(dump({{"old", "1"}, {std::string(60, '0'), "1"}}));
  const std::string file = large_dump();
  members.offer_snapshot(file.size());
  members.say(file);
  REQUIRE(members.shows(kHome, "master_sync_in_progress:1"));
  members.sources[kHome].hang_up();
  CHECK(members.await_psync() == FollowingMembers::psync(kMark, kFirstOffset + 1));
  CHECK(members.ask(0, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  CHECK(members.ask(0, {"DBSIZE"}) == ":1500\r\n");
}

TEST_CASE("cluster replicaof: a full sync goes on while a follower awaits its copy", "[replica]") {
  fails_with("server: a follower's copy holds up the standby's full sync");
  FollowingMembers members;
  members.copy(dump({{"old", "1"}}));
  const std::string file = dump({{"new", "2"}});
  members.offer_snapshot(file.size(), kId);
  DurableMachine::Client follower = members.machine(kHome).connect();
  members.machine(kHome).send(follower, {"PSYNC", "?", "-1"});
  members.run(20);
  members.say(file);
  CHECK(members.run_until([&] { return members.ask(0, {"GET", "new"}) == "$1\r\n2\r\n"; }, 5'000));
  follower.handler->on_closed();
}

TEST_CASE("cluster replicaof: a promotion beside a full sync has all old or all new keys",
          "[replica]") {
  FollowingMembers members;
  members.copy(dump({{"old", "1"}}));
  const std::string file = large_dump();
  members.offer_snapshot(file.size(), kId);
  auto& world = members.world;
  for (const size_t other : {0, 2}) {
    world.network().set_quality(world.node(kHome).host(), world.node(other).host(),
                                {.latency_us = 20'000});
  }
  members.say(file);
  members.run(GENERATE(uint64_t{1}, uint64_t{40}, uint64_t{100}));
  REQUIRE(members.run_until([&] {
    return members.ask(0, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n";
  }));
  members.run(500);
  const bool is_old = members.ask(0, {"EXISTS", "old"}) == ":1\r\n";
  CHECK(members.ask(0, {"DBSIZE"}) == (is_old ? ":1\r\n" : ":1500\r\n"));
}

TEST_CASE("cluster replicaof: incomplete data is promoted only by force", "[replica]") {
  fails_with("server: a cluster is promoted during a full sync");
  FollowingMembers members;
  const std::string file = dump({{"a", "1"}, {"b", "2"}});
  members.offer_snapshot(file.size());
  members.say(file.substr(0, file.size() - 12));
  members.run(200);
  for (size_t i = 0; i < 3; ++i)
    REQUIRE(members.ask(i, {"REPLICAOF", "NO", "ONE"}).starts_with("-LOADING"));
  members.kill(kHome);
  members.await_psync();
  members.run(500);
  CHECK(members.ask(2, {"REPLICAOF", "NO", "ONE"}).starts_with("-LOADING"));
  CHECK(members.ask(2, {"REPLICAOF", "NO", "ONE", "FORCE"}) == "+OK\r\n");
  CHECK(members.ask(2, {"INCR", "a"}) == ":2\r\n");
  CHECK(members.ask(2, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
}

TEST_CASE("cluster replicaof: every node shows the link, unless it is cut off", "[replica]") {
  FollowingMembers members;
  members.copy(dump({}));
  members.write({"NOCOMMAND"});
  members.run(5'000);
  const uint64_t offset = kFirstOffset + members.stream.size();
  for (size_t i = 0; i < 3; ++i) {
    CHECK(members.shows(i, "master_link_status:up"));
    CHECK(members.shows(i, "master_not_taken:1\r"));
    CHECK(members.shows(i, fmt::format("master_replid:{}", kId)));
    CHECK(members.shows(i, fmt::format("slave_repl_offset:{}\r", offset)));
    CHECK(members.shows(i, fmt::format("master_repl_offset:{}\r", offset)));
    CHECK(members.ask(i, {"ROLE"}).ends_with(fmt::format("connected\r\n:{}\r\n", offset)));
  }
  members.world.isolate(2);
  members.run(3'500);
  CHECK(members.shows(2, "master_link_status:down"));
  members.sources[kHome].hang_up();
  members.run(200);
  CHECK(members.shows(0, "master_link_status:down"));
}

TEST_CASE("cluster replicaof: SENTINEL names the source, or nobody", "[replica]") {
  fails_with("sentinel: a standby names itself as master");
  FollowingMembers members;
  const auto named = [&members] {
    members.run(500);
    return members.ask(0, {"SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster"});
  };
  REQUIRE(named() == "*-1\r\n");
  members.copy(dump({}));
  CHECK(named() == TestClient::request_of({"source", "6379"}));
  CHECK(members.ask(0, {"SENTINEL", "REPLICAS", "mymaster"}) == "*0\r\n");
  members.sources[kHome].hang_up();
  CHECK(named() == "*-1\r\n");
  CHECK(members.ask(0, {"SENTINEL", "MASTER", "mymaster"}).starts_with('-'));
  REQUIRE(members.ask(0, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  CHECK(has(named(), "10.0.0."));
}

TEST_CASE("cluster replicaof: the next holder knows that the source is Redis 8", "[replica]") {
  FollowingMembers members;
  members.copy(dump({}, "\xFA\011redis-ver\0058.2.1"));
  members.kill(kHome);
  members.await_resume();
  members.say("+CONTINUE\r\n");
  members.write({"JSON.SET", "doc", "$", "[1]"});
  members.write({"JSON.DEL", "doc", "$[0]"});
  members.write({"JSON.SET", "doc", "$", "[2]", "NX"});
  members.await_stream();
  CHECK(members.ask(0, {"JSON.GET", "doc"}) == "$3\r\n[2]\r\n");
}

TEST_CASE("cluster replicaof: writes share changes, and fail one by one", "[replica]") {
  FollowingMembers members(GENERATE(uint16_t{1}, uint16_t{8}));
  members.copy(dump({{"text", "x"}}));
  const store::Outbox& outbox = members.machine(0).node().storage().outbox();
  const uint64_t changes = outbox.batches();
  const std::string increments =
      TestClient::request_of({"INCR", "a"}) + TestClient::request_of({"INCR", "b"});
  members.write_all(increments + TestClient::request_of({"INCR", "text"}), 300);
  members.write_all(TestClient::request_of({"SELECT", "1"}) + increments + increments +
                    TestClient::request_of({"SELECT", "0"}) + increments);
  members.await_stream();
  CHECK(outbox.batches() - changes < 50);
  CHECK(members.ask(0, {"MGET", "a", "b"}) == "*2\r\n$3\r\n301\r\n$3\r\n301\r\n");
  CHECK(members.shows(kHome, "master_not_taken:300\r"));
}

TEST_CASE("cluster replicaof: a failed command outlasts the holder", "[replica]") {
  fails_with("roles: only the holder learns of a failed command");
  FollowingMembers members(ThreeMembers::kPartitions, "-ERR");
  const std::string key = members.key_led_by(2);
  members.copy(dump({{key, "text"}}));
  ClientPause& pause = members.pause_holder();
  members.write({"INCR", key});
  members.await_stored();
  Node& primary = members.machine(2).node();
  store::Keyspace& keys = primary.storage().store().db(primary.shared_data()->database_of(key));
  pause.end();
  for (int ms = 0; store::link_marker_in(keys).position.number == kFirstOffset; ++ms) {
    REQUIRE(ms < 1'000);
    members.run(1);
  }
  members.kill(kHome);
  members.await_resume();
  members.say("+CONTINUE\r\n");
  members.await_stream();
  REQUIRE(members.shows(members.holder, "master_missing_data:a command that failed\r"));
  CHECK(has(members.ask(members.holder, {"REPLICAOF", "NO", "ONE"}), "lacks data"));

  const std::string file = dump({{key, "1"}});
  members.offer_snapshot(file.size());
  members.say(file);
  members.stream.clear();
  members.await_stream();
  CHECK(members.ask(members.holder, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
}

TEST_CASE("cluster replicaof: batched writes are applied once", "[replica]") {
  fails_with("server: replayed writes of the source are batched");
  FollowingMembers members;
  members.copy(dump({}));
  const std::string key = members.key_led_by(2);
  const std::string increment = TestClient::request_of({"INCR", key});
  members.write_all(increment, 10);
  members.await_stream();
  // The next holder reads applied and new writes from the journal in one piece.
  members.pause_holder();
  members.write_all(increment, 2);
  members.await_stored();
  members.kill(kHome);
  REQUIRE(members.await_resume() == kFirstOffset + members.stream.size());
  members.say("+CONTINUE\r\n");
  members.await_stream();

  members.fill_memory(2);
  members.write_all(increment, 300);
  REQUIRE(
      members.run_until([&] { return members.shows(members.holder, "master_link_problem:OOM"); }));
  members.machine(2).set("maxmemory", "0");
  members.await_stream();
  CHECK(members.ask(0, {"GET", key}) == "$3\r\n312\r\n");
}

TEST_CASE("cluster replicaof: a promotion applies all that is stored", "[replica]") {
  fails_with("server: a promotion leaves the stored remainder");
  fails_with("server: a new holder drops the stored stream");
  const int kill_after_ms = GENERATE(0, 2, 5, 8, -1);
  CAPTURE(kill_after_ms);
  FollowingMembers members;
  members.copy(dump({}));
  const std::string a = members.key_led_by(0);
  const std::string b = members.key_led_by(2);
  const std::string both =
      TestClient::request_of({"INCR", a}) + TestClient::request_of({"INCR", b});
  members.write_all(both, 5);
  members.await_stream();
  ClientPause& pause = members.pause_holder();
  members.write_all(both, 5);
  const uint64_t end = kFirstOffset + members.stream.size();
  members.say(TestClient::request_of({"MULTI"}) + both);
  DurableMachine::Client client = members.machine(0).connect();
  members.machine(0).send(client, {"REPLICAOF", "NO", "ONE"});
  members.run(300);
  REQUIRE(members.shows(2, "master_promotion_in_progress:1"));
  CHECK(members.shows(2, fmt::format("slave_stored_repl_offset:{}\r", end)));
  CHECK(members.ask(2, {"INCR", a}).starts_with("-READONLY"));
  pause.end();
  if (kill_after_ms >= 0) {
    members.run(static_cast<uint64_t>(kill_after_ms));
    members.kill(kHome);
  }
  REQUIRE(members.run_until([&] { return !client.record->received.empty(); }));
  CHECK(client.received() == "+OK\r\n");
  CHECK(members.ask(0, {"INCR", a}) == ":11\r\n");
  CHECK(members.ask(0, {"INCR", b}) == ":11\r\n");
  CHECK(members.shows(0, fmt::format("master_replid2:{}", kId)));
  CHECK(members.shows(0, fmt::format("second_repl_offset:{}\r", end + 1)));
}

TEST_CASE("cluster replicaof: a full standby with one partition can be promoted", "[replica]") {
  FollowingMembers members(1);
  members.copy(dump({{"n", "1"}}));
  for (size_t i = 0; i < 3; ++i) members.fill_memory(i);
  members.write({"INCR", "n"});
  const bool has_snapshot = GENERATE(false, true);
  if (has_snapshot) {
    const std::string file = dump({{"n", "7"}});
    members.offer_snapshot(file.size());
    members.say(file);
    members.run(300);
  }
  CHECK(members.ask(0, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  CHECK(members.ask(0, {"GET", "n"}) == "$1\r\n1\r\n");
  CHECK_FALSE(members.shows(0, std::string(kId)));  // followers may have the INCR
}

TEST_CASE("cluster replicaof: partitions at different offsets are promoted only by force",
          "[replica]") {
  FollowingMembers members(ThreeMembers::kPartitions, "+QUORIS");
  const std::string deleted = members.key_led_by(0);
  members.copy(dump({{deleted, "x"}}));
  members.fill_memory(2);
  members.write_all(TestClient::request_of({"INCR", members.key_led_by(2)}) +
                    TestClient::request_of({"DEL", deleted}));
  members.run(300);
  SECTION("the operator has accepted a source with a new history") {
    members.offer_snapshot(100);
    REQUIRE(members.ask(kHome, {"REPLICAOF", "source", "6379"}) == "+OK\r\n");
  }
  SECTION("the operator has chosen a smaller source") {
    REQUIRE(members.ask(0, {"REPLICAOF", "smaller", "6379"}) == "+OK\r\n");
  }
  CHECK(members.await_psync() == FollowingMembers::psync("?", -1));
  REQUIRE(members.ask(0, {"DBSIZE"}) == ":0\r\n");  // the source was never empty
  CHECK(members.ask(0, {"REPLICAOF", "NO", "ONE"}).starts_with("-TRYAGAIN"));
  CHECK(members.sources[members.holder].is_connected());
  CHECK(members.ask(0, {"REPLICAOF", "NO", "ONE", "FORCE"}) == "+OK\r\n");
}

TEST_CASE("cluster replicaof: the link and its connection survive the split", "[replica]") {
  fails_with("store: a split leaves the link's marker in one partition");
  FollowingMembers members(0);
  members.copy(dump({}));
  const std::string both =
      TestClient::request_of({"INCR", "a"}) + TestClient::request_of({"INCR", "b"});
  DurableMachine::Client client = members.machine(0).connect();
  members.machine(0).send(client, {"CLUSTER", "SPLIT"});
  int rounds = 0;
  REQUIRE(members.run_until([&] {
    members.write_all(both, 2);
    rounds += 2;
    return !client.record->received.empty();
  }));
  REQUIRE(client.received() == "+OK\r\n");
  members.await_stream();
  CHECK(members.sources[kHome].connections == 1);
  const std::string count = std::to_string(rounds);
  CHECK(members.ask(0, {"MGET", "a", "b"}) == TestClient::request_of({count, count}));
}

TEST_CASE("cluster replicaof: the link of a map of 0.1.0 is fenced before it connects",
          "[replica]") {
  FollowingMembers members;
  members.copy(dump({}));
  member::Member& home = members.world.node(kHome).member();
  home.propose(topology::SetSetting{.name = std::string(kSourceSetting),
                                    .value = fmt::format("source 6379 {}", raw(home.number()))},
               [](const member::ProposalResult& /*result*/) {});
  REQUIRE(members.await_psync() == FollowingMembers::psync("?", -1));
  CHECK(source_in(home.map()).value().is_fenced());
  members.copy(dump({{"n", "1"}}));
  CHECK(members.ask(0, {"GET", "n"}) == "$1\r\n1\r\n");
  CHECK(members.sources[kHome].connections == 2);
}

TEST_CASE("cluster replicaof: the next holder knows that the source is Quoris", "[replica]") {
  FollowingMembers members(1, "+QUORIS source:6379 other:1");
  members.copy(dump({{"n", "1"}}));
  const bool has_failed = GENERATE(false, true);
  if (has_failed) members.write({"LPUSH", "n", "x"});
  members.run(300);
  members.kill(kHome);
  if (!has_failed) {
    members.await_resume();
    members.offer_snapshot(100);
    CHECK(members.sources[members.holder].address == "other:1");
    members.await_resume();
    members.say(fmt::format("+FULLRESYNC {} 0\r\n", kMark));
  }
  members.run(4'000);
  CHECK(members.shows(0, "master_link_needs_operator:1"));
  CHECK(members.ask(2, {"GET", "n"}) == "$1\r\n1\r\n");
  CHECK(members.ask(2, {"REPLICAOF", "source", "6379", "FORCE"}) == "+OK\r\n");
  CHECK(members.await_psync() == FollowingMembers::psync("?", -1));
  members.stream.clear();
  members.copy(dump({{"n", "2"}}));
  CHECK(members.ask(0, {"GET", "n"}) == "$1\r\n2\r\n");
}

TEST_CASE("cluster replicaof: the next holder knows that Redis has restarted empty", "[replica]") {
  FollowingMembers members(1);
  members.copy(dump({{"n", "1"}}));
  const std::string emptied = dump({{"session", "1"}});
  members.offer_snapshot(emptied.size());
  members.say(emptied);
  members.run(500);
  CHECK(members.shows(0, "master_link_needs_operator:1"));
  members.kill(kHome);
  members.await_resume();
  const std::string later = dump({{"n", "0"}});
  members.say(fmt::format("+FULLRESYNC {} 0\r\n${}\r\n{}", kMark, later.size(), later));
  members.run(1'000);
  CHECK(members.ask(0, {"GET", "n"}) == "$1\r\n1\r\n");
}

TEST_CASE("cluster replicaof: a key from Quoris that is left out stops every holder", "[replica]") {
  FollowingMembers members(1, "+QUORIS");
  const std::string file = dump({{"n", "1"}}, "\xFE\x20");  // in database 32
  members.offer_snapshot(file.size());
  members.say(file);
  members.run(500);
  members.kill(kHome);
  members.run(4'000);
  CHECK(members.shows(0, "master_link_needs_operator:1"));
  CHECK(members.ask(0, {"REPLICAOF", "NO", "ONE"}).starts_with("-ERR this replica lacks data"));
  CHECK(members.ask(0, {"REPLICAOF", "NO", "ONE", "FORCE"}) == "+OK\r\n");
  CHECK_FALSE(members.shows(0, std::string(kMark)));
}

TEST_CASE("cluster replicaof: the next holder knows that data is missing", "[replica]") {
  FollowingMembers members(GENERATE(uint16_t{1}, uint16_t{8}));
  members.copy(dump({{"n", "1"}}));
  members.write({"LPOP", "n"});
  // Only the holder knows yet.
  REQUIRE(members.ask(0, {"REPLICAOF", "NO", "ONE"}).starts_with("-"));
  members.run(1'500);
  if (members.sources[kHome].connections > 1) members.await_resume();
  members.kill(kHome);
  members.await_resume();
  members.run(300);
  CHECK(has(members.ask(2, {"REPLICAOF", "NO", "ONE"}), "failed with WRONGTYPE"));
  members.stream.clear();
  members.copy(dump({{"n", "2"}}));
  members.run(300);
  CHECK(members.ask(2, {"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
}

TEST_CASE("replicaof: a deleted user is gone before a later write arrives", "[server]") {
  fails_with("users: the stream overtakes them");
  FollowingMembers members(1, "+QUORIS-FRAMED");
  members.copy(dump({}));
  members.say(resp::users_frame({.names = {"ann"}, .lines = {"user ann on"}}));
  members.run(500);
  const auto knows_ann = [&members](size_t node) {
    return members.machine(node).node().exec().rights().find("ann") != nullptr;
  };
  for (const size_t node : {0, 1, 2}) REQUIRE(knows_ann(node));
  const std::string write = TestClient::request_of({"SET", "secret", "1"});
  members.say(resp::users_frame({.names = {"default"}}) + resp::stream_frame_header(write.size()) +
              write);
  const auto has_write = [&members] {
    return members.machine(members.holder).node().modules().replicaof.status().read_offset >
           kFirstOffset;
  };
  CHECK_FALSE(has_write());
  REQUIRE(members.run_until(has_write));
  for (const size_t node : {0, 1, 2}) CHECK_FALSE(knows_ann(node));
}

TEST_CASE("replicaof: a message follows the write before it", "[server]") {
  fails_with("messages: one overtakes its write at a standby");
  FollowingMembers members(1);
  members.copy(dump({}));
  members.run(500);
  InlineClient subscriber(members, members.holder);
  subscriber.ask("SUBSCRIBE news", 1'500);
  members.write_all(TestClient::request_of({"SET", "k", "v"}) +
                    TestClient::request_of({"PUBLISH", "news", "k"}));
  const Replicaof& link = members.machine(members.holder).node().modules().replicaof;
  std::string received;
  for (int ms = 0; ms < 1'000 && (received = subscriber.received()).empty(); ++ms) members.run(1);
  CHECK(received == "*3 $7 message $4 news $1 k");
  CHECK(link.status().applied_offset == kFirstOffset + members.stream.size());
}

}  // namespace quoris::server::replica_test
