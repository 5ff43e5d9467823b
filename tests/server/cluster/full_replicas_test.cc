// A node of three whose memory is above its limit, while the others have room.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "routing/shared_data.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

constexpr int kKeys = 300;

// Three nodes with the same keys. Their heaps are their stores.
class FullReplicas : public ThreeMembers {
 public:
  FullReplicas() {
    for (const size_t index : {0, 1, 2}) machine(index).host().heap_bytes = 0;
    for (int i = 0; i < kKeys; ++i) REQUIRE(put(i) == "+OK\r\n");
    run(100);
  }

  std::string put(int key) {
    return ask(0, {"SET", fmt::format("{}", key), std::string(1'000, 'v')});
  }

  void set_policy(std::string_view policy) {
    for (const size_t index : {0, 1, 2}) machine(index).set("maxmemory-policy", policy);
  }

  [[nodiscard]] uint64_t used(size_t index) {
    return machine(index).node().storage().used_memory();
  }

  [[nodiscard]] uint64_t evicted(size_t index) {
    return machine(index).node().runtime().stats().keyspace.evicted;
  }
};

}  // namespace

TEST_CASE("full copies: their primaries evict what is too much, and no more", "[server]") {
  FullReplicas members;
  members.set_policy("allkeys-lru");
  const uint64_t limit = members.used(2) * 3 / 4;
  members.machine(2).set("maxmemory", fmt::format("{}", limit));
  members.run(2'000);
  CHECK(members.used(2) <= limit);
  CHECK(members.used(2) > limit * 9 / 10);
  // Each gives its share.
  for (const size_t index : {0, 1, 2}) CHECK(members.evicted(index) > 5);
  // Writes go on, and the copy stays where it is.
  for (int i = kKeys; i < kKeys + 100; ++i) REQUIRE(members.put(i) == "+OK\r\n");
  members.run(100);
  CHECK(members.used(2) <= limit);
  CHECK(members.used(2) > limit * 9 / 10);
  members.check_replicas();
}

TEST_CASE("full copies: where no key may go, writes that need memory are refused", "[server]") {
  FullReplicas members;
  const uint64_t limit = members.used(2) * 3 / 4;
  members.machine(2).set("maxmemory", fmt::format("{}", limit));
  members.run(100);
  const SharedData& shared = *members.machine(2).node().shared_data();
  int elsewhere = 0;
  while (shared.is_led_here(shared.database_of(fmt::format("{}", elsewhere)))) ++elsewhere;
  CHECK(members.put(elsewhere) == "-OOM command not allowed when used memory > 'maxmemory'.\r\n");
  CHECK(has(members.ask(0, {"INFO", "replication"}), "full=1"));
  CHECK(has(members.ask(1, {"GET", fmt::format("{}", elsewhere)}), "vvv"));
  // As in Redis: room is made by who deletes.
  for (int i = 0; i < kKeys / 2; ++i) {
    if (i != elsewhere) REQUIRE(members.ask(1, {"DEL", fmt::format("{}", i)}) == ":1\r\n");
  }
  members.run(100);
  CHECK(members.put(elsewhere) == "+OK\r\n");
  CHECK(members.evicted(0) + members.evicted(1) + members.evicted(2) == 0);
}

TEST_CASE("full copies: a limit that no data can meet costs only what its node leads", "[server]") {
  FullReplicas members;
  members.set_policy("allkeys-lru");
  // The process took a million bytes before it had any key.
  members.machine(2).host().heap_bytes = 100'000'000;
  members.machine(2).set("maxmemory", "500000");
  members.run(1'000);
  CHECK(members.evicted(0) + members.evicted(1) == 0);
  CHECK(members.evicted(2) > 0);
}

TEST_CASE("full copies: writes at ANY are refused as well, by whichever node", "[server]") {
  FullReplicas members;
  // With one copy of each key, the node that is asked leads nothing that the full one holds.
  const std::string_view factor = GENERATE("3", "1");
  members.set_factor(factor);
  const std::string key = members.key_led_by(2);
  const auto put = [&] { return members.ask(0, {"CONSISTENCY", "ANY", "SET", key, "value"}); };
  REQUIRE(put() == "+OK\r\n");
  members.machine(2).set("maxmemory", fmt::format("{}", members.used(2) * 3 / 4));
  members.run(100);
  CHECK(put().starts_with("-OOM "));
  CHECK(members.ask(0, {"CONSISTENCY", "ANY", "DEL", key}) == ":1\r\n");
  SECTION("also while another copy is away") {
    members.kill(1);
    members.run(3'000);
    CHECK(put().starts_with("-OOM "));
    return;
  }
  SECTION("until there is room") {
    members.machine(2).set("maxmemory", "0");
    members.run(100);
  }
  SECTION("unless the full node is away") {
    members.kill(2);
    members.run(3'000);
  }
  CHECK(put() == "+OK\r\n");
}

}  // namespace quoris::server
