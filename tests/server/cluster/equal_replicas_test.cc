// What must not make copies differ, nor keep them from becoming equal.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server {

TEST_CASE("equal copies: keys that expire make no difference", "[server]") {
  ThreeMembers members;
  for (int i = 0; i < 150; ++i) {
    const std::string key = fmt::format("{}", i);
    const std::string after_ms = fmt::format("{}", 200 + 10 * i);
    REQUIRE(members.ask(0, {"SET", key, "v", "PX", after_ms}) == "+OK\r\n");
  }
  for (int i = 0; i < 10; ++i) {
    // Reads find some of them first, on nodes that only copy them.
    for (const size_t index : {0, 1, 2}) {
      static_cast<void>(members.ask(index, {"MGET", "3", "50", "77", "149"}));
    }
    members.check_replicas();
  }
  CHECK(members.ask(0, {"DBSIZE"}) == ":0\r\n");
}

TEST_CASE("equal copies: a node that starts again in the middle of moves holds none up",
          "[server]") {
  const size_t restarted = GENERATE(1, 3);
  CAPTURE(restarted);
  ThreeMembers members(1);
  for (int i = 0; i < 100; ++i) {
    REQUIRE(members.ask(0, {"SET", fmt::format("{}", i), "v"}) == "+OK\r\n");
  }
  REQUIRE(members.ask(0, {"CONFIG", "SET", "rebalance-rate", "4"}) == "+OK\r\n");
  static_cast<void>(members.begin_life(3));
  REQUIRE(members.run_until(
      [&] {
        return !has(members.ask(0, {"INFO", "cluster"}), "cluster_partitions_moving:0\r\n");
      },
      20'000));
  // Too soon for anybody to declare it down.
  members.kill(restarted);
  static_cast<void>(members.begin_life(restarted));
  REQUIRE(members.run_until([&] { return members.is_settled(); }, 60'000));
  CHECK_FALSE(has(members.ask(3, {"INFO", "replication"}), "replicas_here:replicas=0"));
  CHECK(members.ask(3, {"DBSIZE"}) == ":100\r\n");
  members.check_replicas(4);
}

}  // namespace quoris::server
