// A standalone standby with a journal and a disk. The test plays the source.
#include <fmt/format.h>

#include <catch2/catch.hpp>
#include <string>

#include "server/storage/local_journal.h"
#include "sites/replicaof/stream_framer.h"
#include "switchover/failover.h"
#include "tests/fails_with.h"
#include "tests/server/durable_machine.h"
#include "tests/server/replica_source.h"

namespace quoris::server::standby_test {
namespace {

using replica_test::kId;
using replica_test::kMark;

std::string request(std::initializer_list<std::string_view> words) {
  return TestClient::request_of(words);
}

struct Standby {
  struct Unlinked {};

  explicit Standby(Unlinked /*tag*/, std::string_view source_kind = "+QUORIS") : kind(source_kind) {
    machine.edge().outgoing = &source;
    REQUIRE(machine.start());
  }

  explicit Standby(std::string_view source_kind = "+QUORIS") : Standby(Unlinked{}, source_kind) {
    REQUIRE(ask({"REPLICAOF", "source", "6379"}) == "+OK\r\n");
    await_psync();
    offer_copy(kId, "0");
  }

  // Restarts the node with this value of the setting `replicaof`.
  void configure_source(const std::string& address = "source 6379") {
    Settings& settings = machine.node().runtime().settings();
    machine.kill();
    REQUIRE(settings.take_over(*find_setting("replicaof"), address));
    REQUIRE(machine.start());
  }

  std::string ask(std::initializer_list<std::string_view> words) { return machine.ask(words); }

  bool shows(std::string_view text) {
    return ask({"INFO", "replication"}).find(text) != std::string::npos;
  }

  std::string await_psync() {
    for (int i = 0; i < 100 && source.connections == accepted; ++i) machine.advance_ms(50);
    REQUIRE(source.connections == ++accepted);
    return source.greet(machine, kind);
  }

  void say(const std::string& bytes) {
    source.say(machine, bytes);
    machine.advance_ms(200);
  }

  void offer_copy(std::string_view id, const std::string& value) {
    const std::string file = replica_test::dump({{"n", value}});
    say(fmt::format("+FULLRESYNC {} 0\r\n${}\r\n{}", id, file.size(), file));
  }

  void fill_memory() {
    machine.host().heap_bytes = size_t{1} << 30;
    machine.set("maxmemory", "10");
  }

  void free_memory() {
    machine.set("maxmemory", "0");
    machine.advance_ms(200);
  }

  const store::JournalStatus& journal() { return machine.node().storage().journal().status(); }

  std::string_view kind;
  int accepted = 0;
  replica_test::Source source;
  DurableMachine machine;
};

}  // namespace

TEST_CASE("standby: a transaction without memory is retried as a whole", "[replica]") {
  Standby standby(GENERATE(as<std::string_view>(), "+QUORIS", "-ERR unknown"));
  standby.fill_memory();
  standby.say(request({"MULTI"}) + request({"DEL", "n"}) +
              request({"SETRANGE", "large", "2000000", "x"}) + request({"EXEC"}));
  CHECK(standby.ask({"KEYS", "*"}) == "*1\r\n$1\r\nn\r\n");
  standby.free_memory();
  CHECK(standby.ask({"KEYS", "*"}) == "*1\r\n$5\r\nlarge\r\n");
}

TEST_CASE("standby: replica-serve-stale-data no refuses reads until the link is up", "[replica]") {
  Standby standby;
  REQUIRE(standby.ask({"CONFIG", "SET", "replica-serve-stale-data", "no"}) == "+OK\r\n");
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n0\r\n");
  standby.ask({"REPLICAOF", "source", "6380"});
  CHECK(standby.ask({"GET", "n"}).starts_with("-MASTERDOWN "));
  CHECK(standby.ask({"SET", "n", "1"}).starts_with("-READONLY "));
  CHECK(standby.shows("master_link_status:down"));
  SECTION("the sync ends") {
    standby.await_psync();
    standby.offer_copy(kId, "0");
  }
  SECTION("the setting changes") {
    standby.ask({"CONFIG", "SET", "slave-serve-stale-data", "yes"});
  }
  SECTION("the node is promoted") { standby.ask({"REPLICAOF", "NO", "ONE"}); }
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n0\r\n");
}

TEST_CASE("standby: the stream is cut only after whole transactions", "[replica]") {
  const std::string plain = request({"SET", "MULTI", "\r\n*1\r\n"});
  const std::string whole =
      request({"multi"}) + request({"SELECT", "3"}) + plain + request({"exec"});
  const std::string stream = plain + whole;
  for (size_t cut = 0; cut < stream.size(); ++cut) {
    StreamFramer framer;
    REQUIRE(framer.add(stream.substr(0, cut), {}));
    const StreamPiece first = framer.take();
    CHECK(first.bytes == (cut < plain.size() ? "" : plain));
    CHECK_FALSE(first.database);
    REQUIRE(framer.add(stream.substr(cut), {}));
    const StreamPiece second = framer.take();
    CHECK(first.bytes + second.bytes == stream);
    CHECK(second.database == 3U);
  }
  for (const char* bad : {"PING\r\n", "*0\r\n", "*01\r\n", "*1\r\n$-1\r\n", "*1\r\n$9999999999\r\n",
                          "*99999999999999999999"}) {
    CHECK_FALSE(StreamFramer().add(bad, {}));
  }
}

TEST_CASE("standby: after a crash it continues exactly where its data is", "[replica]") {
  Standby standby;
  std::string stream = request({"SELECT", "2"});
  for (int i = 0; i < 100; ++i) {
    stream += request({"INCR", "k"}) + request({"MULTI"}) + request({"INCR", "k"}) +
              request({"INCR", "k"}) + request({"EXEC"});
  }
  const store::Outbox& outbox = standby.machine.node().storage().outbox();
  const uint64_t changes = outbox.batches();
  standby.say(stream.substr(0, stream.size() / 2));
  CHECK(outbox.batches() - changes < 10);
  standby.machine.advance_ms(2'000);
  standby.source.say(standby.machine, stream.substr(stream.size() / 2));
  standby.machine.crash();
  REQUIRE(standby.machine.start());
  const uint64_t end = standby.journal().end;
  REQUIRE(standby.await_psync() == request({"PSYNC", kId, std::to_string(end + 1)}));
  standby.say("+CONTINUE\r\n" + stream.substr(end) + request({"MOVE", "k", "0"}));
  CHECK(standby.ask({"GET", "k"}) == "$3\r\n300\r\n");
}

TEST_CASE("standby: a promotion keeps the history, and a former source offers it", "[replica]") {
  Standby standby;
  const std::string increment = request({"INCR", "n"});
  standby.say(increment + request({"MULTI"}) + increment);
  REQUIRE(standby.ask({"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  CHECK(standby.journal().previous() == store::FormerJournalId{std::string(kId), increment.size()});
  CHECK(standby.ask({"INCR", "n"}) == ":2\r\n");
  REQUIRE(standby.ask({"REPLICAOF", "source", "6379"}) == "+OK\r\n");
  const store::JournalStatus own = standby.journal();
  CHECK(standby.await_psync() == request({"PSYNC", own.header.id, std::to_string(own.end + 1)}));
  standby.say(fmt::format("+CONTINUE {}\r\n{}", kMark, increment));
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n3\r\n");
  CHECK(standby.journal().header.id == kMark);
  CHECK(standby.journal().end == own.end + increment.size());
}

TEST_CASE("standby: a source with a new history needs REPLICAOF with FORCE", "[replica]") {
  fails_with("server: a standby copies a source that has lost its data");
  Standby standby;
  standby.source.hang_up();
  standby.await_psync();
  standby.offer_copy(kId, "1");
  SECTION("after a lost connection") { standby.source.hang_up(); }
  SECTION("after a restart") {
    standby.machine.kill();
    REQUIRE(standby.machine.start());
  }
  SECTION("after a restart from a snapshot") {
    REQUIRE(standby.ask({"SAVE"}) == "+OK\r\n");
    standby.machine.kill();
    REQUIRE(standby.machine.start());
  }
  standby.await_psync();
  standby.offer_copy(kMark, "2");
  REQUIRE(standby.ask({"GET", "n"}) == "$1\r\n1\r\n");
  CHECK(standby.shows("master_link_needs_operator:1"));
  CHECK(standby.ask({"REPLICAOF", "source", "6379", "FORCE"}) == "+OK\r\n");
  standby.await_psync();
  standby.offer_copy(kMark, "2");
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n2\r\n");
  CHECK(standby.shows("master_link_needs_operator:0"));
}

TEST_CASE("standby: it serves nothing before its first sync", "[replica]") {
  fails_with("server: a standby that has never synced serves reads");
  Standby standby(Standby::Unlinked{});
  standby.configure_source();
  standby.await_psync();
  REQUIRE(standby.ask({"GET", "n"}).starts_with("-LOADING"));
  CHECK(standby.ask({"PSYNC", "?", "-1"}).starts_with("-NOMASTERLINK"));
  CHECK_THAT(standby.ask({"REPLICAOF", "NO", "ONE"}), Catch::Contains("has not synced"));
  SECTION("until FORCE") { standby.ask({"REPLICAOF", "NO", "ONE", "FORCE"}); }
  SECTION("even if that sync has no keys") {
    const std::string file = replica_test::dump({});
    standby.say(fmt::format("+FULLRESYNC {} 0\r\n${}\r\n{}", kId, file.size(), file));
    standby.machine.kill();
    REQUIRE(standby.machine.start());
  }
  CHECK(standby.ask({"GET", "n"}) == "$-1\r\n");
}

TEST_CASE("standby: a restart in a full sync serves nothing, even without a source", "[replica]") {
  fails_with("server: a restart serves a part of a full sync");
  Standby standby(Standby::Unlinked{}, "-ERR unknown");
  standby.ask({"REPLICAOF", "source", "6379"});
  standby.await_psync();
  const std::string file = replica_test::dump({{"first", "1"}, {"second", "2"}});
  standby.say(fmt::format("+FULLRESYNC {} 0\r\n${}\r\n{}", kId, file.size(),
                          file.substr(0, file.size() - 12)));
  REQUIRE(standby.machine.node().runtime().is_copying_source());
  standby.configure_source("");
  standby.machine.advance_ms(2'000);
  REQUIRE(standby.ask({"SAVE"}) == "+OK\r\n");
  standby.configure_source("");
  REQUIRE_THAT(standby.ask({"GET", "first"}), Catch::StartsWith("-LOADING"));
  CHECK(standby.ask({"SET", "k", "v"}).starts_with("-LOADING"));
  CHECK(standby.ask({"PSYNC", "?", "-1"}).starts_with("-NOMASTERLINK"));
  CHECK(standby.ask({"REPLICAOF", "NO", "ONE"}).starts_with("-LOADING"));
  CHECK_THAT(standby.ask({"INFO", "conditions"}), Catch::Contains("interrupted a full sync"));
  SECTION("until a sync ends") {
    REQUIRE(standby.ask({"REPLICAOF", "source", "6379"}) == "+OK\r\n");
    standby.await_psync();
    standby.offer_copy(kId, "0");
  }
  SECTION("until FORCE") {
    REQUIRE(standby.ask({"REPLICAOF", "NO", "ONE", "FORCE"}) == "+OK\r\n");
    standby.machine.advance_ms(200);
    standby.configure_source("");
  }
  CHECK(standby.ask({"DBSIZE"}) == ":1\r\n");
}

TEST_CASE("standby: a Redis that restarts empty stops the link", "[replica]") {
  fails_with("server: a follower copies a source that has restarted empty");
  Standby standby("-ERR unknown");
  const auto offer_nothing = [&standby](std::string_view id) {
    standby.await_psync();
    const std::string file = replica_test::dump({});
    standby.say(fmt::format("+FULLRESYNC {} 0\r\n${}\r\n{}", id, file.size(), file));
  };
  standby.source.hang_up();
  SECTION("but a flush in the same history is copied") { offer_nothing(kId); }
  SECTION("until FORCE") {
    offer_nothing(kMark);
    REQUIRE(standby.ask({"GET", "n"}) == "$1\r\n0\r\n");
    CHECK(standby.shows("master_link_needs_operator:1"));
    CHECK(standby.journal().header.id == kId);
    REQUIRE(standby.ask({"REPLICAOF", "source", "6379", "FORCE"}) == "+OK\r\n");
    offer_nothing(kMark);
  }
  CHECK(standby.ask({"DBSIZE"}) == ":0\r\n");
}

TEST_CASE("standby: a new history of Redis needs half of the keys that live", "[replica]") {
  Standby standby("-ERR unknown");
  standby.say(request({"MSET", "a", "1", "b", "1", "c", "1"}));
  for (const std::string_view key : {"e1", "e2", "e3"})
    standby.say(request({"SET", key, "1", "PXAT", "5"}));
  standby.source.hang_up();
  standby.await_psync();
  const bool has_half = GENERATE(false, true);
  const std::string file = replica_test::dump(
      {{"n", "7"}, {has_half ? "a" : "w", "7"}, {"x", "7"}, {"y", "7"}, {"z", "7"}});
  standby.say(fmt::format("+FULLRESYNC {} 0\r\n${}\r\n{}", kMark, file.size(), file));
  CHECK(standby.shows("master_link_needs_operator:0") == has_half);
  CHECK(standby.ask({"GET", "n"}) == (has_half ? "$1\r\n7\r\n" : "$1\r\n0\r\n"));
}

TEST_CASE("standby: a restart doesn't end the refusal of an emptied Redis", "[replica]") {
  fails_with("server: a restart ends a link's refusal");
  // A node that follows Redis by its configuration has no stored role yet.
  Standby standby(Standby::Unlinked{}, "-ERR unknown");
  standby.configure_source();
  standby.await_psync();
  standby.offer_copy(kId, "0");
  standby.source.hang_up();
  standby.await_psync();
  const std::string file = replica_test::dump({{"session", "1"}});
  standby.say(fmt::format("+FULLRESYNC {} 0\r\n${}\r\n{}", kMark, file.size(), file));
  REQUIRE(standby.shows("master_link_needs_operator:1"));
  standby.configure_source();
  REQUIRE(standby.machine.node().modules().failover->restore_role());
  standby.await_psync();
  standby.offer_copy(kMark, "1");
  standby.machine.advance_ms(1'000);
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n0\r\n");
}

TEST_CASE("standby: a follower of Redis is still one after a restart", "[replica]") {
  fails_with("roles: a restart forgets a Redis source");
  Standby standby("-ERR unknown");
  const auto restart = [&standby] {
    standby.configure_source("");
    REQUIRE(standby.machine.node().modules().failover->restore_role());
  };
  restart();
  REQUIRE(standby.ask({"INCR", "n"}).starts_with("-READONLY"));
  // The source's Sentinels may repoint it before its link is up.
  auto sentinel = standby.machine.connect();
  standby.machine.ask(sentinel, {"CLIENT", "SETNAME", "sentinel-0a1b2c3d-cmd"});
  CHECK(standby.machine.ask(sentinel, {"SLAVEOF", "source", "6380"}) == "+OK\r\n");
  restart();
  CHECK(standby.shows("master_port:6380"));
  REQUIRE(standby.ask({"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  restart();
  CHECK(standby.ask({"INCR", "n"}) == ":1\r\n");
}

TEST_CASE("standby: keys of another history are replaced only by FORCE", "[replica]") {
  fails_with("server: a full sync replaces keys of another history");
  Standby standby(Standby::Unlinked{});
  standby.ask({"SET", "n", "own"});
  CHECK_THAT(standby.ask({"REPLICAOF", "source", "6379"}), Catch::Contains("Add FORCE"));
  auto sentinel = standby.machine.connect();
  standby.machine.ask(sentinel, {"CLIENT", "SETNAME", "sentinel-0a1b2c3d-cmd"});
  CHECK_THAT(standby.machine.ask(sentinel, {"SLAVEOF", "source", "6379"}),
             Catch::Contains("Add FORCE"));
  CHECK(standby.shows("role:master"));

  standby.configure_source();
  standby.await_psync();
  standby.offer_copy(kId, "0");
  REQUIRE(standby.ask({"GET", "n"}) == "$3\r\nown\r\n");
  CHECK(standby.shows("master_link_needs_operator:1"));
  REQUIRE(standby.ask({"REPLICAOF", "source", "6379", "FORCE"}) == "+OK\r\n");
  standby.await_psync();
  standby.offer_copy(kId, "0");
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n0\r\n");
}

TEST_CASE("standby: a fail-back that can't save its writes needs FORCE", "[replica]") {
  fails_with("roles: a fail-back saves only some writes");
  Standby standby;
  REQUIRE(standby.ask({"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  REQUIRE(standby.ask({"INCR", "n"}) == ":1\r\n");
  REQUIRE(standby.ask({"REPLICAOF", "source", "6379"}) == "+OK\r\n");
  standby.await_psync();
  standby.offer_copy(kMark, "7");
  // The probe learns that the source has never had this site's ids.
  standby.source.accept();
  const std::string info = fmt::format("\r\nmaster_replid:{}\r\n", kMark);
  standby.say(fmt::format("+PONG\r\n${}\r\n{}\r\n+OK\r\n", info.size(), info));
  standby.machine.advance_ms(500);
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n1\r\n");
  CHECK(standby.shows("master_link_needs_operator:1"));
}

TEST_CASE("standby: a command from Quoris that fails stops the link before it", "[replica]") {
  Standby standby;
  const std::string increment = request({"INCR", "n"});
  std::string bad = request({"LPUSH", "n", "x"});
  if (GENERATE(false, true))
    bad = request({"MULTI"}) + increment + request({"NEWER", "n"}) + request({"EXEC"});
  standby.say(increment + bad + increment);
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n1\r\n");
  CHECK(standby.journal().end == increment.size());
  CHECK(standby.shows("master_link_needs_operator:1"));
  standby.machine.advance_ms(1'000);
  CHECK_FALSE(standby.source.is_connected());
}

TEST_CASE("standby: missing data outlasts a restart and stops a promotion", "[replica]") {
  fails_with("roles: missing data is not stored");
  const std::string_view gap = GENERATE("key", "command", "half a transaction");
  Standby standby(gap == "half a transaction" ? "+QUORIS" : "-ERR unknown");
  if (gap == "key") {
    standby.source.hang_up();
    standby.await_psync();
    const std::string file = replica_test::dump({{"n", "1"}}, "\xFE\x20");  // in database 32
    standby.say(fmt::format("+FULLRESYNC {} 0\r\n${}\r\n{}", kId, file.size(), file));
  } else {
    standby.say(request({"MULTI"}) + request({"INCR", "n"}) +
                request({gap == "command" ? "NEWER" : "LPOP", "n"}) + request({"EXEC"}));
  }
  standby.machine.kill();
  REQUIRE(standby.machine.start());
  standby.await_psync();
  REQUIRE_THAT(standby.ask({"REPLICAOF", "NO", "ONE"}), Catch::Contains("lacks data"));
  CHECK_THAT(standby.ask({"PSYNC", kId, "1", "FAILOVER"}), Catch::Contains("lacks data"));
  CHECK_THAT(standby.ask({"INFO", "conditions"}), Catch::Contains("source-data-skipped"));
  SECTION("until a clean full sync") {
    standby.offer_copy(kId, "7");
    CHECK(standby.ask({"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
    CHECK(standby.journal().continues(kId, 0));
  }
  SECTION("until FORCE, which ends the common history") {
    CHECK(standby.ask({"REPLICAOF", "NO", "ONE", "FORCE"}) == "+OK\r\n");
    CHECK_FALSE(standby.journal().continues(kId, 0));
    standby.machine.advance_ms(1'100);
  }
  CHECK(standby.machine.node().storage().journal().missing_data().empty());
}

TEST_CASE("standby: REPLICAOF releases workers and subscribers", "[replica]") {
  fails_with("roles: clients keep waiting at a demoted site");
  DurableMachine machine;
  REQUIRE(machine.start());
  auto worker = machine.connect();
  auto subscriber = machine.connect();
  auto writer = machine.connect();
  machine.at_once(worker, {"BLPOP", "jobs", "0"});
  machine.at_once(subscriber, {"SUBSCRIBE", "news"});
  machine.ask({"CLIENT", "PAUSE", "60000", "WRITE"});
  machine.at_once(writer, {"INCR", "n"});
  machine.ask({"REPLICAOF", "source", "6379"});
  auto newcomer = machine.connect();
  machine.at_once(newcomer, {"SUBSCRIBE", "news"});
  machine.ask({"REPLICAOF", "source", "6380"});
  machine.advance_ms(200);
  CHECK(worker.received().starts_with("-UNBLOCKED"));
  CHECK(writer.received().starts_with("-READONLY"));
  CHECK(worker.record->closed_after_write);
  CHECK(subscriber.record->closed_after_write);
  CHECK_FALSE(newcomer.record->closed_after_write);
}

TEST_CASE("standby: Sentinel repoints it only while it follows Redis", "[replica]") {
  fails_with("roles: Sentinel undoes a promotion");
  Standby standby("-ERR unknown");
  DurableMachine& machine = standby.machine;
  const auto send_slaveof = [&machine](std::string_view host, std::string_view port) {
    auto client = machine.connect();
    machine.ask(client, {"CLIENT", "SETNAME", "sentinel-0a1b2c3d-cmd"});
    machine.ask(client, {"MULTI"});
    machine.ask(client, {"SLAVEOF", host, port});
    machine.ask(client, {"CLIENT", "KILL", "TYPE", "normal"});
    machine.ask(client, {"EXEC"});
    return client;
  };
  const auto reader = machine.connect();
  standby.fill_memory();
  auto sentinel = send_slaveof("source", "6380");
  send_slaveof("NO", "ONE");
  REQUIRE_FALSE(reader.record->destroyed);
  CHECK(standby.shows("master_port:6380\r\nmaster_link_status:down"));
  CHECK_THAT(machine.ask(sentinel, {"INFO"}), Catch::Contains("master_link_status:up"));
  CHECK(machine.ask(sentinel, {"PING"}) == "+PONG\r\n");

  standby.free_memory();
  REQUIRE(standby.ask({"REPLICAOF", "NO", "ONE"}) == "+OK\r\n");
  CHECK(machine.ask(sentinel, {"PING"}).starts_with("-ERR"));
  if (GENERATE(false, true)) {
    machine.kill();
    REQUIRE(machine.start());
    REQUIRE(machine.node().modules().failover->restore_role());
  }
  sentinel = send_slaveof("source", "6380");
  CHECK(standby.shows("role:master"));
  CHECK(machine.ask(sentinel, {"PING"}).starts_with("-ERR"));
  standby.ask({"REPLICAOF", "source", "6380", "FORCE"});
  CHECK(machine.ask(sentinel, {"PING"}) == "+PONG\r\n");
}

TEST_CASE("standby: Sentinel's failover may take a full sync", "[replica]") {
  Standby standby("-ERR unknown");
  auto sentinel = standby.machine.connect();
  standby.machine.ask(sentinel, {"CLIENT", "SETNAME", "sentinel-0a1b2c3d-cmd"});
  REQUIRE(standby.machine.ask(sentinel, {"SLAVEOF", "source", "6380"}) == "+OK\r\n");
  standby.await_psync();
  standby.offer_copy(kMark, "2");
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n2\r\n");
}

TEST_CASE("standby: Sentinel can demote an empty node that has never followed", "[replica]") {
  DurableMachine machine;
  REQUIRE(machine.start());
  auto sentinel = machine.connect();
  machine.ask(sentinel, {"CLIENT", "SETNAME", "sentinel-0a1b2c3d-cmd"});
  machine.ask(sentinel, {"MULTI"});
  machine.ask(sentinel, {"SLAVEOF", "source", "6379"});
  CHECK(machine.ask(sentinel, {"EXEC"}) == "*1\r\n+OK\r\n");
  CHECK(machine.ask({"INCR", "n"}).starts_with("-READONLY"));
}

TEST_CASE("standby: it notices the Sentinels of its source", "[replica]") {
  Standby standby("-ERR unknown");
  const auto warns = Catch::Contains("sentinel-locked-out");
  for (int i = 0; i < 8; ++i) {
    CHECK_THAT(standby.ask({"INFO", "conditions"}), !warns);
    standby.say(request({"PUBLISH", "__sentinel__:hello", "x"}));
    standby.machine.advance_ms(1'800);
  }
  CHECK_THAT(standby.ask({"INFO", "conditions"}), warns);
  auto sentinel = standby.machine.connect();
  standby.machine.ask(sentinel, {"CLIENT", "SETNAME", "sentinel-0a1b2c3d-cmd"});
  standby.machine.ask(sentinel, {"PING"});
  CHECK_THAT(standby.ask({"INFO", "conditions"}), !warns);
  CHECK(standby.ask({"PSYNC", kId, "1", "FAILOVER"}).starts_with("-ERR Sentinel monitors"));
  standby.machine.advance_ms(3'100);
  CHECK(standby.ask({"PSYNC", "other", "1", "FAILOVER"}).starts_with("-ERR PSYNC FAILOVER replid"));
}

TEST_CASE("standby: it tries the source's other nodes, unless a proxy is in between", "[replica]") {
  const bool is_direct = GENERATE(true, false);
  Standby standby(is_direct ? "+QUORIS source:6379 other:1" : "+QUORIS inner:6379 other:1");
  standby.source.hang_up();
  standby.await_psync();
  REQUIRE(standby.source.address == (is_direct ? "other:1" : "source:6379"));
  if (!is_direct) return;
  standby.offer_copy(kMark, "2");  // an unrelated server has that address now
  CHECK(standby.await_psync() == request({"PSYNC", kId, "1"}));
  CHECK(standby.source.address == "source:6379");
}

TEST_CASE("standby: the lag counts from the last PING that is applied", "[replica]") {
  Standby standby;
  CHECK(standby.shows("master_lag_ms:-1\r"));
  standby.fill_memory();
  standby.say(request({"PING", "1000"}));
  standby.say(request({"INCR", "n"}) + request({"PING", "2000"}));
  CHECK(standby.shows("master_last_applied_time_ms:1000\r"));
  standby.free_memory();
  CHECK(standby.shows("master_last_applied_time_ms:2000\r"));
  CHECK(standby.shows(
      fmt::format("master_lag_ms:{}\r", standby.machine.node().runtime().now_ms() - 2000)));
}

TEST_CASE("standby: the source may change its id while writes wait here", "[replica]") {
  Standby standby;
  const std::string increment = request({"INCR", "n"});
  standby.fill_memory();
  standby.say(increment + request({"SELECT", "1"}));
  standby.source.hang_up();
  standby.await_psync();
  standby.say(fmt::format("+CONTINUE {}\r\n{}", kMark, increment));
  CHECK(standby.journal().header.database == DbIndex{0});  // a restart would continue there
  standby.free_memory();
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n1\r\n");
  CHECK(standby.journal().header.id == kMark);
  CHECK(standby.shows("master_link_status:up"));
}

TEST_CASE("standby: a full node keeps its data until a snapshot can be loaded", "[replica]") {
  Standby standby;
  standby.fill_memory();
  standby.say(request({"INCR", "n"}));
  standby.source.hang_up();
  standby.await_psync();
  standby.offer_copy(kId, "7");
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n0\r\n");
  standby.free_memory();
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n7\r\n");
}

TEST_CASE("standby: a slow disk holds the stream back at the log's budget", "[replica]") {
  constexpr uint64_t kBudget = 200'000;
  Standby standby;
  standby.machine.disk().set_latency_us(300'000);
  standby.machine.node().storage().durability().log()->set_memory_budget(kBudget / 2, kBudget);
  const std::string write = request({"SET", "k", std::string(kBudget / 10, 'x')});
  for (int i = 0; i < 30; ++i) standby.source.say(standby.machine, write);
  CHECK(standby.journal().end < kBudget);
  standby.machine.disk().set_latency_us(100);
  standby.machine.advance_ms(2'000);
  CHECK(standby.journal().end == 30 * write.size());
}

TEST_CASE("standby: a snapshot and a restart keep the keys that only the source may expire",
          "[replica]") {
  Standby standby;
  standby.say(request({"PEXPIREAT", "n", "2"}));
  REQUIRE(standby.ask({"SAVE"}) == "+OK\r\n");
  standby.machine.kill();
  REQUIRE(standby.machine.start());
  standby.await_psync();
  standby.say("+CONTINUE\r\n" + request({"PERSIST", "n"}));
  CHECK(standby.ask({"GET", "n"}) == "$1\r\n0\r\n");
}

TEST_CASE("standby: a key from Quoris that is left out stops the link", "[replica]") {
  Standby standby;
  standby.source.hang_up();
  standby.await_psync();
  const std::string file = replica_test::dump({{"n", "1"}}, "\xFE\x20");  // in database 32
  standby.say(fmt::format("+FULLRESYNC {} 0\r\n${}\r\n{}", kId, file.size(), file));
  REQUIRE(standby.shows("master_link_needs_operator:1"));
  standby.machine.kill();
  REQUIRE(standby.machine.start());
  CHECK(standby.await_psync() == request({"PSYNC", "?", "-1"}));
}

}  // namespace quoris::server::standby_test
