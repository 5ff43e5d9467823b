// Which nodes CONFIG SET changes.
#include "config/cluster_config.h"

#include <catch2/catch.hpp>
#include <string>

#include "tests/fails_with.h"
#include "tests/server/cluster/inline_client.h"

namespace quoris::server::cluster_config_test {
namespace {

std::string values_of(ThreeMembers& members, std::string_view name) {
  std::string values;
  for (const size_t index : {0, 1, 2}) {
    values += index == 0 ? "" : ",";
    values += format_setting(*find_setting(name), members.machine(index).node().runtime().values());
  }
  return values;
}

}  // namespace

TEST_CASE("CONFIG SET: results, durability and access change on all nodes", "[server]") {
  fails_with("config: CONFIG SET changes one node");
  ThreeMembers members(0, 1);
  REQUIRE(members.ask(1, {"CONFIG", "SET", "maxmemory-policy", "allkeys-lru", "appendfsync", "no",
                          "rate-limit-user", "90000", "slowlog-max-len", "7"}) == "+OK\r\n");
  CHECK(values_of(members, "maxmemory-policy") == "allkeys-lru,allkeys-lru,allkeys-lru");
  CHECK(values_of(members, "appendfsync") == "no,no,no");
  CHECK(values_of(members, "rate-limit-user") == "90000,90000,90000");
  CHECK(values_of(members, "slowlog-max-len") == "128,7,128");
  members.kill(2);
  REQUIRE(members.ask(0, {"CONFIG", "SET", "lfu-log-factor", "3"}) == "+OK\r\n");
  static_cast<void>(members.begin_life(2));
  CHECK(members.run_until([&] { return values_of(members, "lfu-log-factor") == "3,3,3"; }));
}

TEST_CASE("CONFIG SET: it ends another node's local value, even if this one has it", "[server]") {
  ThreeMembers members(0, 1);
  REQUIRE(members.ask(2, {"CLUSTER", "CONFIG", "LOCAL", "lfu-log-factor", "3"}) == "+OK\r\n");
  CHECK(values_of(members, "lfu-log-factor") == "10,10,3");
  REQUIRE(members.ask(0, {"CONFIG", "SET", "lfu-log-factor", "10"}) == "+OK\r\n");
  CHECK(values_of(members, "lfu-log-factor") == "10,10,10");
  CHECK(has(members.ask(0, {"CLUSTER", "CONFIG", "LOCAL", "consistency", "one"}), "cluster map"));
}

TEST_CASE("CONFIG SET: a node without a majority changes only what is asked for locally",
          "[server]") {
  ThreeMembers members(0, 1);
  members.world.isolate(2);
  members.run(5'000);
  InlineClient admin(members, 2);
  CHECK(admin.ask("CONFIG SET lfu-log-factor 3", 15'000).starts_with("-UN"));
  CHECK(values_of(members, "lfu-log-factor") == "10,10,10");
  CHECK(admin.ask("CLUSTER CONFIG LOCAL lfu-log-factor 3") == "+OK");
  CHECK(values_of(members, "lfu-log-factor") == "10,10,3");
}

}  // namespace quoris::server::cluster_config_test
