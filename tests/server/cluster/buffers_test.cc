// What waits for other nodes: it is bounded, slows its client down, and costs no key.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "cluster/data/replicator.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

constexpr size_t kBufferLimit = size_t{1} << 20;
constexpr size_t kLargeValue = size_t{64} << 10;

class SmallBuffers : public ThreeMembers {
 public:
  SmallBuffers() { set_all("replication-buffer-limit", fmt::format("{}", kBufferLimit)); }

  void set_all(std::string_view name, std::string_view value) {
    for (const size_t index : {0, 1, 2}) machine(index).set(name, value);
  }

  [[nodiscard]] size_t buffered(size_t index) {
    return machine(index).node().shared_data()->replication().replicator().buffered_bytes();
  }

  // Gives the node as much of `input` as it reads without time going on, and removes that.
  void feed(size_t index, DurableMachine::Client& client, std::string_view& input) {
    // A turn lets a session read again that has had its share of the last one.
    for (int refusals = 0; refusals < 3 && !input.empty(); machine(index).turn()) {
      const std::span<char> room = client.handler->read_buffer();
      const size_t count = std::min(room.size(), input.size());
      refusals = count == 0 ? refusals + 1 : 0;
      std::copy_n(input.begin(), count, room.begin());
      if (count > 0) client.handler->on_read(count);
      input.remove_prefix(count);
    }
  }

  // Runs until `holds`. Returns the most that the node has buffered meanwhile.
  template <class Holds>
  size_t peak_until(size_t index, const Holds& holds) {
    size_t peak = 0;
    for (int ms = 0; ms < 2'000 && !holds(); ++ms) {
      run(1);
      peak = std::max(peak, buffered(index));
    }
    REQUIRE(holds());
    return peak;
  }
};

std::string times_over(size_t count, std::string_view text) {
  std::string all;
  for (size_t i = 0; i < count; ++i) all += text;
  return all;
}

}  // namespace

TEST_CASE("buffers: only keys count against maxmemory, whatever else the heap holds", "[server]") {
  fails_with("server: replication buffers count as data");
  SmallBuffers members;
  members.set_all("maxmemory-policy", "allkeys-lru");
  members.set_all("maxmemory", "2000000");  // half of it is the empty process
  for (const size_t index : {0, 1, 2}) members.machine(index).host().heap_bytes = 100'000'000;
  const auto put = [&](int key) {
    REQUIRE(members.ask(0, {"SET", fmt::format("{}", key), std::string(10'000, 'v')}) == "+OK\r\n");
  };
  for (int key = 0; key < 80; ++key) put(key);
  CHECK(members.ask(1, {"DBSIZE"}) == ":80\r\n");
  Node& node = members.machine(0).node();
  CHECK(node.storage().counted_memory() > 1'800'000);
  const std::string info = members.ask(0, {"INFO", "memory"});
  CHECK(has(info, fmt::format("mem_not_counted_for_evict:{}\r\n",
                              100'000'000 - node.storage().counted_memory())));
  CHECK_FALSE(has(info, "mem_replication_backlog:0"));
  CHECK_FALSE(has(info, "mem_total_replication_buffers:0"));
  for (int key = 80; key < 130; ++key) put(key);
  members.run(100);
  CHECK(node.storage().counted_memory() <= 2'000'000);
  CHECK(node.storage().counted_memory() > 1'900'000);
}

TEST_CASE("buffers: large replies to a pipeline at another node wait for room", "[server]") {
  fails_with("data: replies to another node's clients have no limit");
  constexpr size_t kReads = 200;
  SmallBuffers members;
  members.machine(0).set("replica-reads", "no");
  const std::string key = members.key_led_by(1);
  REQUIRE(members.ask(0, {"SETRANGE", key, fmt::format("{}", kLargeValue - 1), "v"})[0] == ':');
  const std::string reply = members.ask(1, {"GET", key});
  const std::string pipeline = times_over(kReads, TestClient::request_of({"GET", key})) +
                               TestClient::request_of({"DEL", key});
  std::string_view input = pipeline;
  DurableMachine::Client client = members.machine(0).connect();
  SECTION("a client that reads gets all of them, in order") {
    members.feed(0, client, input);
    const size_t peak =
        members.peak_until(1, [&] { return client.record->received.ends_with(":1\r\n"); });
    CHECK(peak < kBufferLimit);
    CHECK((client.received() == times_over(kReads, reply) + ":1\r\n"));
  }
  SECTION("a client that doesn't is closed at its output limit") {
    members.machine(0).set("client-output-buffer-limit", "normal 2mb 0 0");
    client.record->takes_nothing = true;
    members.feed(0, client, input);
    CHECK(members.peak_until(1, [&] { return client.record->destroyed; }) < kBufferLimit);
    CHECK(client.record->stuck < 3 * kBufferLimit);
    // Its remaining reads are dropped, and its write runs.
    members.run(200);
    CHECK(members.machine(1).node().runtime().stats().keyspace.hits < kReads / 2);
    CHECK(members.ask(0, {"EXISTS", key}) == ":0\r\n");
  }
  SECTION("those that wait go on at the next primary") {
    members.feed(0, client, input);
    members.run(3);
    members.machine(1).node().shared_data()->replication().leave([] {});
    static_cast<void>(
        members.peak_until(1, [&] { return client.record->received.ends_with(":1\r\n"); }));
    CHECK((client.received() == times_over(kReads, reply) + ":1\r\n"));
  }
}

TEST_CASE("buffers: a pipeline of large writes waits for its replicas", "[server]") {
  constexpr size_t kWrites = 200;
  SmallBuffers members;
  const size_t primary = GENERATE(0, 1);
  const std::string pipeline = times_over(
      kWrites,
      TestClient::request_of({"SET", members.key_led_by(primary), std::string(kLargeValue, 'v')}));
  std::string_view input = pipeline;
  DurableMachine::Client client = members.machine(0).connect();
  members.feed(0, client, input);
  CHECK(pipeline.size() - input.size() >= ReplyQueue::kChargedMax);
  CHECK(pipeline.size() - input.size() < ReplyQueue::kChargedMax + kBufferLimit);
  static_cast<void>(members.peak_until(0, [&] {
    if (!input.empty()) members.feed(0, client, input);
    return client.record->received.size() >= kWrites * 5;
  }));
  CHECK(client.received() == times_over(kWrites, "+OK\r\n"));
  // No replica of the first node fell so far behind that changes were dropped.
  CHECK(has(members.ask(0, {"INFO", "replication"}), "backlog_changes_resent:0\r\n"));
}

TEST_CASE("buffers: a client is not read while its earlier commands are paused", "[server]") {
  fails_with("overload: the input of a paused client piles up");
  SmallBuffers members;
  const std::string key = members.key_led_by(1);
  // Each WATCH pauses the pipeline until the primary has answered.
  const std::string pipeline = times_over(
      20'000, TestClient::request_of({"WATCH", key}) + TestClient::request_of({"INCR", key}));
  std::string_view input = pipeline;
  DurableMachine::Client client = members.machine(0).connect();
  members.feed(0, client, input);
  const size_t unread = input.size();
  for (int ms = 0; ms < 20; ++ms) {
    members.world.advance_ms(1);
    members.machine(0).node().run_turn();  // may end the pause, but runs no further command
    members.feed(0, client, input);
    for (const size_t index : {0, 1, 2}) members.machine(index).advance_ms(1);
  }
  CHECK(has(client.received(), ":3\r\n"));
  CHECK(input.size() == unread);
}

TEST_CASE("buffers: a publisher waits for a slow link, but not long for a frozen node",
          "[server]") {
  constexpr size_t kMessages = 40;
  SmallBuffers members;
  DurableMachine::Client subscriber = members.machine(1).connect();
  REQUIRE_FALSE(members.machine(1).at_once(subscriber, {"SUBSCRIBE", "news"}).empty());
  members.run(1'000);  // the other nodes learn of the subscriber
  const std::string pipeline = times_over(
      kMessages, TestClient::request_of({"PUBLISH", "news", std::string(kLargeValue, 'm')}));
  std::string_view input = pipeline;
  if (GENERATE(false, true)) members.world.node(2).pause();
  DurableMachine::Client publisher = members.machine(0).connect();
  members.feed(0, publisher, input);
  CHECK(input.size() > pipeline.size() / 2);
  const uint64_t began_ms = members.now_ms();
  static_cast<void>(members.peak_until(0, [&] {
    if (!input.empty()) members.feed(0, publisher, input);
    return subscriber.record->received.size() > kMessages * kLargeValue;
  }));
  CHECK(members.now_ms() - began_ms < 1'500);
  CHECK(publisher.received() == times_over(kMessages, ":1\r\n"));
}

TEST_CASE("access clocks: a key stays hot while its primaries restart in turn", "[server]") {
  SmallBuffers members;
  const bool is_lfu = GENERATE(true, false);
  members.set_all("maxmemory-policy", is_lfu ? "allkeys-lfu" : "allkeys-lru");
  members.set_all("lfu-log-factor", "0");
  members.set_all("lfu-decay-time", "0");
  const std::string hot = members.key_led_by(1);
  const std::string cold = fmt::format("{{{}}}cold", hot);
  REQUIRE(members.ask(0, {"MSET", hot, "1", cold, "1"}) == "+OK\r\n");
  members.run(is_lfu ? 0 : 4'000);
  for (int i = 0; i < 20; ++i) REQUIRE(members.ask(0, {"GET", hot}) == "$1\r\n1\r\n");
  const auto usage = [&](size_t index, const std::string& key) {
    Node& node = members.machine(index).node();
    store::Keyspace& keyspace = node.storage().store().db(node.shared_data()->database_of(key));
    return store::usage_of(node.storage().store().access(),
                           keyspace.find(keyspace.hashed(key))->access(), node.runtime().now_ms());
  };
  const auto is_hot_at = [&](size_t index) {
    if (is_lfu) return usage(index, hot) >= 25 && usage(index, cold) == store::kLfuInitial;
    return usage(index, hot) + 2 <= usage(index, cold);
  };
  members.run(1'100);
  CHECK(is_hot_at(0));
  CHECK(is_hot_at(2));
  if (is_lfu) {
    // A new value keeps the counter, as at the primary.
    REQUIRE(members.ask(0, {"CONSISTENCY", "ALL", "SET", hot, "2"}) == "+OK\r\n");
    CHECK(is_hot_at(2));
  }
  for (const size_t index : {1, 2}) {
    members.kill(index);
    static_cast<void>(members.begin_life(index));
    CHECK(members.run_until([&] {
      return members.machine(index).node().storage().durability().is_ready() && is_hot_at(index);
    }));
  }
}

}  // namespace quoris::server
