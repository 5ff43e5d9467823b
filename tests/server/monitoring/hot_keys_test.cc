#include "server/stats/hot_keys.h"

#include <catch2/catch.hpp>

#include "tests/server/monitoring/zipf.h"
#include "tests/server/node_fixture.h"

namespace quoris::server::hot_keys_test {
namespace {

constexpr uint64_t kTicksPerSecond = 10;

// Requests at an even rate; next_key() names each one's. Returns how many were looked at.
template <class NextKey>
uint64_t pass(HotKeys& hot, uint64_t& now_ms, uint64_t seconds, uint64_t per_second,
              const NextKey& next_key) {
  uint64_t noted = 0;
  for (uint64_t tick = 0; tick < seconds * kTicksPerSecond; ++tick) {
    for (uint64_t i = 0; i < per_second / kTicksPerSecond; ++i) {
      const std::string key = next_key();
      if (!hot.is_due()) continue;
      hot.draw();
      hot.note(key, false, now_ms);
      ++noted;
    }
    now_ms += 1'000 / kTicksPerSecond;
    hot.tick(now_ms);
  }
  return noted;
}

TEST_CASE("hot keys: rates of a Zipf stream are near the truth, from few samples",
          "[server][hotkeys]") {
  HotKeys hot;
  uint64_t now_ms = 1'000'000;
  hot.tick(now_ms);
  ZipfKeys keys(1'000, 1.0, 3);
  constexpr uint64_t kSeconds = 20;
  constexpr uint64_t kPerSecond = 50'000;
  const uint64_t noted = pass(hot, now_ms, kSeconds, kPerSecond, [&] { return keys.next(); });
  CHECK(noted < kSeconds * HotKeys::kNotesPerSecond * 5 / 4);
  const std::vector<KeyUse> found = hot.hottest(now_ms, 3);
  REQUIRE(found.size() == 3);
  // The sum of 1/rank up to 1000 is 7.485.
  for (size_t rank = 0; rank < found.size(); ++rank) {
    CHECK(found[rank].key == ZipfKeys::name(rank));
    const double per_minute = 60.0 * kPerSecond / 7.485 / static_cast<double>(rank + 1);
    CHECK(static_cast<double>(found[rank].reads) == Approx(per_minute).epsilon(0.1));
  }
}

TEST_CASE("hot keys: a loop of a client doesn't fall into step with the samples",
          "[server][hotkeys]") {
  HotKeys hot;
  uint64_t now_ms = 1'000'000;
  hot.tick(now_ms);
  uint64_t turn = 0;
  const auto next = [&] { return "loop:" + std::to_string(turn++ % 16); };
  static_cast<void>(pass(hot, now_ms, 10, 160'000, next));
  const std::vector<KeyUse> found = hot.hottest(now_ms, 100);
  REQUIRE(found.size() == 16);
  CHECK(found.front().reads < found.back().reads * 13 / 10);
}

TEST_CASE("hot keys: what is more than a minute ago is forgotten", "[server][hotkeys]") {
  HotKeys hot;
  uint64_t now_ms = 1'000'000;
  hot.tick(now_ms);
  static_cast<void>(pass(hot, now_ms, 1, 1'000, [] { return "early"; }));
  static_cast<void>(pass(hot, now_ms, 30, 10, [] { return "late"; }));
  CHECK(hot.hottest(now_ms, 10).size() == 2);
  now_ms += 35'000;
  const std::vector<KeyUse> found = hot.hottest(now_ms, 10);
  REQUIRE(found.size() == 1);
  CHECK(found[0].key == "late");
  CHECK(hot.hottest(now_ms + 60'000, 10).empty());
}

TEST_CASE("HOTKEYS: shows keys with their rates, to eyes and to programs", "[server][hotkeys]") {
  TestNode node;
  TestClient client = node.connect();
  for (int i = 0; i < 60; ++i) client.ask({"SET", "busy", "v"});
  for (int i = 0; i < 6; ++i) client.ask({"MGET", "busy", "odd\nkey"});
  const std::string lines = client.ask({"HOTKEYS"});
  CHECK(lines.starts_with("*3\r\n+REQUESTS/S  READS/S  WRITES/S  KEY\r\n+66 "));
  CHECK(lines.find("\"odd\\nkey\"\r\n") != std::string::npos);
  CHECK(client.ask({"HOTKEYS", "1"}).starts_with("*2\r\n"));
  CHECK(client.ask({"HOTKEYS", "1", "FULL"}) ==
        "*4\r\n$4\r\nkeys\r\n*1\r\n*6\r\n$3\r\nkey\r\n$4\r\nbusy\r\n$16\r\nreads-per-minute\r\n"
        ":360\r\n$17\r\nwrites-per-minute\r\n:3600\r\n$12\r\nsilent-nodes\r\n*0\r\n");
}

TEST_CASE("HOTKEYS: of a request with many keys the first ones count", "[server][hotkeys]") {
  TestNode node;
  TestClient client = node.connect();
  std::string request = "MGET";
  for (size_t i = 0; i < 2 * HotKeys::kKeysOfRequest; ++i) request += ' ' + std::to_string(i);
  client.send_all(request + "\r\n");
  static_cast<void>(client.received());
  CHECK(client.ask({"HOTKEYS", "256"}).starts_with("*101\r\n"));  // with the line of titles
}

TEST_CASE("HOTKEYS: refuses what is no count", "[server][hotkeys]") {
  TestNode node;
  TestClient client = node.connect();
  for (const std::string_view count : {"0", "-1", "257", "many", "99999999999999999999"}) {
    CHECK(client.ask({"HOTKEYS", count}) == "-ERR count must be between 1 and 256\r\n");
  }
  CHECK(client.ask({"HOTKEYS", "FULL", "3"}) == "-ERR syntax error\r\n");
}

TEST_CASE("HOTKEYS: keys of a script count by what the script does", "[server][hotkeys]") {
  TestNode node;
  TestClient client = node.connect();
  client.ask({"EVAL", "for i = 1, 30 do redis.call('INCR', KEYS[1]) end", "2", "used", "unused"});
  const std::string lines = client.ask({"HOTKEYS"});
  CHECK(lines.starts_with("*2\r\n"));
  CHECK(lines.find("\"used\"") != std::string::npos);
}

}  // namespace
}  // namespace quoris::server::hot_keys_test
