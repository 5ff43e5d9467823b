// Three nodes at `maxmemory`, with one key that takes much of it.
#include <fmt/format.h>

#include <algorithm>
#include <catch2/catch.hpp>

#include "tests/fails_with.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server::full_cache_test {
namespace {

constexpr std::string_view kFillHash =
    "for i = 1, ARGV[1] do redis.call('HSET', KEYS[1], i, string.rep('v', 1000)) end return 1";

class Cache : public ThreeMembers {
 public:
  explicit Cache(uint16_t partitions = kPartitions) : ThreeMembers(0, partitions) {
    for (const size_t index : {0, 1, 2}) machine(index).host().heap_bytes = 0;
  }

  void set(std::string_view name, std::string_view value) {
    for (const size_t index : {0, 1, 2}) machine(index).set(name, value);
  }

  void add_hash(std::string_view key, int kilobytes) {
    REQUIRE(ask(0, {"EVAL", kFillHash, "1", key, std::to_string(kilobytes)}) == ":1\r\n");
  }

  [[nodiscard]] std::string add_page(std::string_view key, std::string_view ttl = "3600") {
    return ask(0, {"SET", key, std::string(1'000, 'v'), "EX", ttl});
  }

  [[nodiscard]] uint64_t used(size_t index) {
    return machine(index).node().storage().used_memory();
  }

  void set_latency_from(size_t index, uint64_t us) {
    for (const size_t other : {0, 1, 2}) {
      world.network().set_quality(world.node(index).host(), world.node(other).host(),
                                  {.latency_us = us});
    }
  }

  // Sets `maxmemory` so that this many more bytes fit.
  uint64_t leave_room(uint64_t bytes) {
    run(20);
    const uint64_t limit = used(2) + bytes;
    set("maxmemory", std::to_string(limit));
    return limit;
  }
};

struct PeakMemory : store::BatchListener {
  explicit PeakMemory(Storage& watched) : storage(watched) { storage.outbox().add_listener(*this); }

  ~PeakMemory() override { storage.outbox().remove_listener(*this); }

  void on_batch(std::span<const store::Mutation> /*batch*/) override {
    bytes = std::max<uint64_t>(bytes, storage.used_memory());
  }

  void on_turn_end() override {}

  Storage& storage;
  uint64_t bytes = 0;
};

}  // namespace

TEST_CASE("full cache: the primary of a large key keeps its hot keys", "[server]") {
  const std::string_view policy = GENERATE("allkeys-lru", "allkeys-lfu", "volatile-ttl");
  INFO(policy);
  Cache cache;
  cache.set("maxmemory-policy", policy);
  const std::string large = cache.key_led_by(1);
  const std::string session = '{' + large + "}session";
  cache.add_hash(large, 600);
  REQUIRE(cache.add_page(session, "1000000") == "+OK\r\n");
  const uint64_t limit = cache.leave_room(400'000);
  // The large key's primary gets no cold keys at all.
  const std::string tags[] = {cache.key_led_by(0), cache.key_led_by(2)};
  for (int i = 0; i < 450; ++i) {
    REQUIRE(cache.add_page(fmt::format("{{{}}}{}", tags[i % 2], i)) == "+OK\r\n");
    if (i % 10 == 0) REQUIRE(cache.ask(1, {"TOUCH", large, session}) == ":2\r\n");
  }
  cache.run(100);
  CHECK(cache.used(2) <= limit);
  CHECK(cache.used(2) > limit - 20'000);
}

TEST_CASE("full cache: writes are refused only when no primary can evict", "[server]") {
  Cache cache;
  cache.set("maxmemory-policy", "volatile-random");
  const std::string large = cache.key_led_by(1);
  cache.add_hash(large, 200);
  for (int i = 0; i < 50; ++i) {
    REQUIRE(cache.add_page(fmt::format("{{{}}}{}", cache.key_led_by(0), i)) == "+OK\r\n");
  }
  const uint64_t limit = cache.leave_room(0);
  for (const size_t roomy : {0, 1}) cache.machine(roomy).set("maxmemory", "0");
  std::string reply = ":1\r\n";
  for (int i = 0; i < 100 && reply == ":1\r\n"; ++i) {
    reply = cache.ask(0, {"HSET", large, fmt::format("more{}", i), std::string(1'000, 'v')});
  }
  CHECK(reply.starts_with("-OOM "));
  CHECK(cache.ask(0, {"DBSIZE"}) == ":1\r\n");
  CHECK(cache.used(2) < limit + 10'000);
}

TEST_CASE("full cache: a returning node frees one partition before it fills another", "[server]") {
  fails_with("data: an installation on a full node does not wait");
  constexpr size_t kStagingBytes = 256 << 10;
  Cache cache(32);
  cache.set("repl-backlog-size", "16kb");
  const std::string large = cache.key_led_by(1);
  cache.add_hash(large, 4'000);
  cache.run(100);
  const uint64_t limit = cache.used(2);
  cache.machine(2).set("maxmemory", std::to_string(limit));
  cache.kill(2);
  REQUIRE(cache.ask(0, {"SET", large, "small"}) == "+OK\r\n");
  const SharedData& data = *cache.machine(0).node().shared_data();
  for (int number = 0, added = 0; added < 24; ++number) {
    if (!data.is_led_here(data.database_of(std::to_string(number)))) continue;
    cache.add_hash(std::to_string(number), 150);
    ++added;
  }
  // The change that frees the large key is delayed on every route, so the new keys arrive first.
  cache.set_latency_from(1, 200'000);
  static_cast<void>(cache.begin_life(2));
  cache.machine(2).node().shared_data()->replication().set_memory_limits(
      {.staging = kStagingBytes});
  const PeakMemory peak(cache.machine(2).node().storage());
  REQUIRE(cache.ask(0, {"WAITCONVERGED", "0"}) == ":1\r\n");
  cache.set_latency_from(1, 100);
  REQUIRE(cache.run_until([&] { return cache.is_settled(); }));
  CHECK(peak.bytes > limit + kStagingBytes);
  CHECK(peak.bytes < limit + 1'000'000);
  cache.check_replicas();
}

}  // namespace quoris::server::full_cache_test
