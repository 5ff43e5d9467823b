// What other clients of a standalone node learn of a write before its fsync.
#include <catch2/catch.hpp>
#include <cstdint>
#include <string>
#include <string_view>

#include "tests/fails_with.h"
#include "tests/server/durable_machine.h"

namespace quoris::server::unsynced_writes_test {
namespace {

constexpr uint64_t kSyncMs = 500;
constexpr std::string_view kOk = "+OK\r\n";

struct SlowDisk : DurableMachine {
  SlowDisk() {
    set("notify-keyspace-events", "K$");
    REQUIRE(start());
    REQUIRE(ask({"SET", "k", "v"}) == kOk);
    advance_ms(5'000);
    disk().set_latency_us(kSyncMs * 1'000);
  }

  Client subscriber() {
    Client client = connect();
    REQUIRE_FALSE(ask(client, {"PSUBSCRIBE", "*"}).empty());
    return client;
  }
};

}  // namespace

TEST_CASE("unsynced writes: their messages wait for the fsync", "[durability]") {
  fails_with("server: a message leaves before the log has its write");
  SlowDisk machine;
  auto subscriber = machine.subscriber();
  auto writer = machine.connect();
  SECTION("a keyspace event") { machine.send(writer, {"SET", "order", "1"}); }
  SECTION("a transaction that publishes first") {
    machine.send(writer, {"MULTI"});
    machine.send(writer, {"PUBLISH", "order", "1"});
    machine.send(writer, {"DEL", "k"});
    machine.send(writer, {"EXEC"});
  }
  SECTION("a later command of the connection") {
    machine.at_once(writer, {"DEL", "k"});
    machine.send(writer, {"PUBLISH", "order", "1"});
  }
  machine.advance_ms(kSyncMs / 2);
  CHECK(subscriber.received().empty());
  machine.advance_ms(kSyncMs);
  CHECK_THAT(subscriber.received(), Catch::Contains("order"));
}

TEST_CASE("unsynced writes: another client's message does not wait", "[durability]") {
  SlowDisk machine;
  auto subscriber = machine.subscriber();
  auto writer = machine.connect();
  auto publisher = machine.connect();
  REQUIRE(machine.at_once(writer, {"DEL", "k"}).empty());
  CHECK(machine.at_once(publisher, {"PUBLISH", "news", "1"}) == ":1\r\n");
  CHECK_THAT(subscriber.received(), Catch::Contains("news"));
}

TEST_CASE("unsynced writes: a message never waits for the log's own frames", "[durability]") {
  SlowDisk machine;
  auto subscriber = machine.subscriber();
  auto client = machine.connect();
  REQUIRE(machine.ask(client, {"DEL", "k"}) == ":1\r\n");
  for (int i = 0; i < 30; ++i) {
    machine.advance_ms(kSyncMs / 3);
    machine.at_once(client, {"EVAL", "redis.call('PUBLISH', 'news', 1)", "0"});
    REQUIRE_THAT(subscriber.received(), Catch::Contains("news"));
  }
}

TEST_CASE("unsynced writes: a failing disk disconnects their subscribers", "[durability]") {
  SlowDisk machine;
  auto subscriber = machine.subscriber();
  auto writer = machine.connect();
  machine.disk().fail(sim::SimDisk::Operation::sync, {.code = Errc::io, .count = 1'000});
  CHECK(machine.ask(writer, {"SET", "k", "w"}).starts_with("-UNCERTAIN "));
  CHECK(subscriber.received().empty());
  CHECK(subscriber.record->destroyed);
}

TEST_CASE("unsynced writes: an expiry waits for the write that set the TTL", "[durability]") {
  fails_with("server: a read shows an unsynced expiry");
  SlowDisk machine;
  machine.node().storage().active_expire = GENERATE(false, true);
  auto watcher = machine.connect();
  REQUIRE(machine.ask(watcher, {"WATCH", "k"}) == kOk);
  REQUIRE(machine.ask(watcher, {"MULTI"}) == kOk);
  auto writer = machine.connect();
  auto reader = machine.connect();
  REQUIRE(machine.at_once(writer, {"PEXPIRE", "k", "10"}).empty());
  machine.advance_ms(kSyncMs / 2);
  CHECK(machine.at_once(watcher, {"EXEC"}).empty());
  CHECK(machine.at_once(reader, {"GET", "k"}).empty());
  machine.advance_ms(3 * kSyncMs);
  CHECK(watcher.received() == "*-1\r\n");
  CHECK(reader.received() == "$-1\r\n");
}

TEST_CASE("unsynced writes: an expired key that stays in memory waits too", "[durability]") {
  SlowDisk machine;
  auto writer = machine.connect();
  auto reader = machine.connect();
  REQUIRE(machine.at_once(writer, {"PEXPIRE", "k", "10"}).empty());
  REQUIRE(machine.at_once(reader, {"CLIENT", "PAUSE", "5000", "WRITE"}) == kOk);
  machine.advance_ms(kSyncMs / 2);
  CHECK(machine.at_once(reader, {"GET", "k"}).empty());
  machine.advance_ms(kSyncMs);
  CHECK(reader.received() == "$-1\r\n");
}

}  // namespace quoris::server::unsynced_writes_test
