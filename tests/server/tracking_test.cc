// CLIENT TRACKING on a node alone: what transcripts against redis-server don't show.
#include "server/exec/tracking/tracking.h"

#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::tracking_test {
namespace {

std::string invalidation(std::string_view key) {
  return fmt::format(">2\r\n$10\r\ninvalidate\r\n*1\r\n${}\r\n{}\r\n", key.size(), key);
}

struct Fixture {
  Fixture() {
    reader.ask({"HELLO", "3"});
    reader.ask({"CLIENT", "TRACKING", "ON"});
  }

  [[nodiscard]] Tracking& tracking() { return node.node().exec().tracking(); }

  TestNode node;
  TestClient reader = node.connect();
  TestClient writer = node.connect();
};

}  // namespace

TEST_CASE("tracking: a key is told once, until it is read again", "[server]") {
  Fixture f;
  f.reader.ask({"GET", "a"});
  CHECK(f.tracking().keys() == 1);
  f.writer.ask({"SET", "a", "1"});
  CHECK(f.reader.received() == invalidation("a"));
  f.writer.ask({"SET", "a", "2"});
  CHECK(f.reader.received().empty());
  CHECK(f.tracking().keys() == 0);
}

TEST_CASE("tracking: a key that expires by itself is told", "[server]") {
  Fixture f;
  f.writer.ask({"SET", "a", "1", "PX", "100"});
  f.reader.ask({"GET", "a"});
  f.node.advance_ms(2'000);
  CHECK(f.reader.received() == invalidation("a"));
}

TEST_CASE("tracking: a prefix is told of a key that expires by itself", "[server]") {
  Fixture f;
  f.reader.ask({"CLIENT", "TRACKING", "OFF"});
  f.reader.ask({"CLIENT", "TRACKING", "ON", "BCAST", "NOLOOP"});
  CHECK(f.reader.ask({"SET", "a", "1", "PX", "100"}) == "+OK\r\n");
  f.node.advance_ms(2'000);
  CHECK(f.reader.received() == invalidation("a"));
}

TEST_CASE("tracking: above tracking-table-max-keys some keys count as changed", "[server]") {
  Fixture f;
  f.node.set("tracking-table-max-keys", "10");
  for (int i = 0; i < 50; ++i) f.reader.ask({"GET", std::to_string(i)});
  f.reader.received();
  f.node.advance_ms(1'000);
  CHECK(f.tracking().keys() == 10);
  CHECK(f.tracking().items() == 10);
}

TEST_CASE("tracking: when the last such client has gone nothing is remembered", "[server]") {
  Fixture f;
  f.reader.ask({"GET", "a"});
  f.node.advance_ms(1'000);
  CHECK(f.tracking().is_on());
  f.reader.hang_up();
  f.node.turn();
  f.node.advance_ms(1'000);
  CHECK_FALSE(f.tracking().is_on());
  CHECK(f.tracking().keys() == 0);
  f.writer.ask({"HELLO", "3"});
  f.writer.ask({"CLIENT", "TRACKING", "ON"});
  f.writer.ask({"GET", "a"});
  CHECK(f.writer.ask({"SET", "a", "1"}) == "+OK\r\n" + invalidation("a"));
}

TEST_CASE("tracking: CLIENT LIST shows it", "[server]") {
  Fixture f;
  CHECK(f.reader.ask({"CLIENT", "INFO"}).find(" flags=t ") != std::string::npos);
  f.writer.ask({"CLIENT", "TRACKING", "ON", "BCAST", "REDIRECT", "1"});
  const std::string line = f.writer.ask({"CLIENT", "INFO"});
  CHECK(line.find(" flags=tB ") != std::string::npos);
  CHECK(line.find(" redir=1 ") != std::string::npos);
}

TEST_CASE("tracking: the table stays within the memory that the data leaves", "[server]") {
  fails_with("memory: the tracking table has no limit");
  constexpr size_t kKeys = 3000;
  Fixture f;
  f.node.give_flag("memory-limit", "35mb");
  REQUIRE(f.node.set("maxmemory", "0"));
  size_t invalidated = 0;
  const auto count = [&invalidated](std::string_view bytes) {
    invalidated += static_cast<size_t>(std::ranges::count(bytes, '>'));
  };
  for (size_t i = 0; i < kKeys; ++i) count(f.reader.ask({"GET", fmt::format("{:02000}", i)}));
  CHECK(f.tracking().memory() < 4 * kMiB);
  f.writer.ask({"SETRANGE", "large", "10000000", "x"});
  f.node.advance_ms(1000);
  count(f.reader.received());
  CHECK(f.tracking().memory() < 2 * kMiB);
  CHECK(f.tracking().keys() + invalidated == kKeys);

  // One command that reads too much costs its client's whole cache.
  const char* const script = "for i = 1, 20000 do redis.call('GET', 'key' .. i) end return 1";
  CHECK(f.reader.ask({"EVAL", script, "0"}).starts_with(":1\r\n>2\r\n$10\r\ninvalidate\r\n_\r\n"));
  CHECK(f.tracking().memory() < 2 * kMiB);
}

}  // namespace quoris::server::tracking_test
