// What a standalone node does for a follower that has not acknowledged all writes.
#include <catch2/catch.hpp>
#include <string>

#include "server/storage/local_journal.h"
#include "sites/journal/disk_backlog.h"
#include "tests/fails_with.h"
#include "tests/server/durable_machine.h"

namespace quoris::server::lagging_follower_test {
namespace {

struct Source : DurableMachine {
  Source() {
    REQUIRE(start());
    follower = connect();
    ask(follower, {"REPLCONF", "listening-port", "7000"});
    send(follower, {"PSYNC", "?", "-1"});
    advance_ms(300);
    acknowledge();
    REQUIRE(ask({"SET", "k", "v"}) == "+OK\r\n");
  }

  const store::JournalStatus& journal() { return node().storage().journal().status(); }

  void acknowledge() {
    send(follower, {"REPLCONF", "ACK", std::to_string(journal().end)});
    advance_ms(10);
  }

  bool exits_within(uint64_t ms) {
    for (; ms > 0 && edge().stopped_with != 0; --ms) advance_ms(1);
    return edge().stopped_with == 0;
  }

  Client follower{};
};

TEST_CASE("final sync: a stop waits for the follower, and takes no more writes", "[server]") {
  fails_with("journal: writes go on after the final sync");
  Source source;
  auto writer = source.connect();
  source.node().shutdown({}, [] {});
  REQUIRE_FALSE(source.exits_within(500));
  source.send(writer, {"SET", "late", "1"});
  REQUIRE_FALSE(source.exits_within(500));
  source.acknowledge();
  CHECK(source.exits_within(1'000));
  CHECK(writer.received().empty());
}

TEST_CASE_METHOD(Source, "final sync: the wait can end without the follower", "[server]") {
  set("shutdown-timeout", "3");
  Client client = connect();
  node().shutdown({}, [] {});
  REQUIRE_FALSE(exits_within(500));
  SECTION("the timeout") { CHECK(exits_within(3'500)); }
  SECTION("the follower leaves") {
    follower.handler->on_closed();
    CHECK(exits_within(1'000));
  }
  SECTION("SHUTDOWN NOW") {
    send(client, {"SHUTDOWN", "NOW"});
    CHECK(exits_within(1'000));
  }
  SECTION("SHUTDOWN ABORT") {
    CHECK(at_once(client, {"INCR", "n"}).empty());
    CHECK(ask({"SHUTDOWN", "ABORT"}) == "+OK\r\n");
    CHECK_FALSE(exits_within(3'500));
    CHECK(client.received() == ":1\r\n");
  }
}

TEST_CASE("erasing: SAVE without retention trims what the follower has", "[server]") {
  fails_with("journal: SAVE erases what a follower lacks");
  Source source;
  source.set("repl-backlog-disk-size", "1mb");
  const auto write = [&source] {
    for (int i = 0; i < 30; ++i) {
      source.ask({"SET", "k", std::string(10'000, 'v')});
      source.advance_ms(20);
    }
  };
  write();
  const uint64_t acknowledged = source.journal().end;
  source.acknowledge();
  write();
  REQUIRE(source.ask({"SAVE"}) == "+OK\r\n");
  CHECK(source.journal().first == 0);
  source.set("restore-retention", "0");
  REQUIRE(source.ask({"SAVE"}) == "+OK\r\n");
  source.advance_ms(100);
  for (const uint64_t first :
       {source.journal().first, source.node().modules().disk_backlog->extent().first}) {
    CHECK(first > acknowledged / 2);
    CHECK(first <= acknowledged);
  }
}

}  // namespace
}  // namespace quoris::server::lagging_follower_test
