// INFO of three nodes: requests by level, and how far copies are behind.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "routing/shared_data.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

// A line of INFO: what stands behind "name:".
std::string line_of(const std::string& info, std::string_view name) {
  const size_t at = info.find(fmt::format("\n{}:", name));
  if (at == std::string::npos) return {};
  const size_t begin = at + name.size() + 2;
  return info.substr(begin, info.find("\r\n", begin) - begin);
}

}  // namespace

TEST_CASE("INFO consistency: how requests ended at each level", "[server]") {
  ThreeMembers members;
  const auto ends = [&](std::string_view which) {
    return line_of(members.ask(0, {"INFO", "consistency"}), "consistency_" + std::string(which));
  };
  // At whatever node a key's primary is.
  for (int i = 0; i < 20; ++i) {
    const std::string key = fmt::format("{}", i);
    REQUIRE(members.ask(0, {"SET", key, "v"}) == "+OK\r\n");
    REQUIRE(members.ask(0, {"CONSISTENCY", "ONE", "GET", key}) == "$1\r\nv\r\n");
  }
  REQUIRE(members.ask(0, {"CONSISTENCY", "STRONG", "INCR", "0"}).front() == '-');
  CHECK(ends("writes_quorum") == "answered=20,refused=0,uncertain=0");
  CHECK(ends("reads_one") == "answered=20,refused=0,uncertain=0");
  CHECK(ends("writes_strong") == "answered=1,refused=0,uncertain=0");
  CHECK(ends("writes_all") == "answered=0,refused=0,uncertain=0");
  members.kill(2);
  members.run(500);
  REQUIRE(members.ask(0, {"CONSISTENCY", "ALL", "SET", "0", "v"}).front() == '-');
  CHECK(ends("writes_all") == "answered=0,refused=1,uncertain=0");
  REQUIRE(members.ask(0, {"CONFIG", "RESETSTAT"}) == "+OK\r\n");
  CHECK(ends("writes_all") == "answered=0,refused=0,uncertain=0");
}

TEST_CASE("REPAIR: keys whose time is over make no copies differ", "[server]") {
  ThreeMembers members;
  for (int i = 0; i < 60; ++i) {
    const std::string ms = fmt::format("{}", 20 * (i + 1));
    REQUIRE(members.ask(0, {"SET", fmt::format("{}", i), "v", "PX", ms}) == "+OK\r\n");
  }
  // While some are there, some are gone, and some are over and still there.
  for (int i = 0; i < 8; ++i) members.check_replicas();
  CHECK(members.ask(1, {"DBSIZE"}) == ":0\r\n");
}

TEST_CASE("REPAIR NOW with a partition: its primary compares, any other node names that one",
          "[server]") {
  ThreeMembers members;
  for (const std::string_view partition : {"0", "3", "7"}) {
    int compared = 0;
    for (size_t i = 0; i < 3; ++i) {
      const std::string reply = members.ask(i, {"REPAIR", "NOW", partition});
      if (reply == ":2\r\n") {
        ++compared;
      } else {
        CHECK(has(reply, fmt::format("the primary of partition {} is n", partition)));
      }
    }
    CHECK(compared == 1);
  }
  CHECK(members.ask(0, {"REPAIR", "NOW", "8"}) == "-ERR there is no such partition\r\n");
}

TEST_CASE("INFO replication: by how much other copies lag", "[server]") {
  ThreeMembers members;
  const std::string name = fmt::format("replicas_at{}", members.number_of(2));
  const auto at_third = [&] { return line_of(members.ask(0, {"INFO", "replication"}), name); };
  CHECK(has(at_third(), "lag=0,lag_bytes=0,lag_ms=0"));
  CHECK(line_of(members.ask(0, {"INFO", "replication"}), "replicas_here") ==
        "replicas=8,in_sync=8");
  // It is silent, and nobody knows that yet.
  members.world.node(2).pause();
  const SharedData& shared = *members.machine(0).node().shared_data();
  for (int i = 0; i < 20; ++i) {
    const std::string key = fmt::format("{}", i);
    if (!shared.is_led_here(shared.database_of(key))) continue;
    REQUIRE(members.ask(0, {"SET", key, "v"}) == "+OK\r\n");
  }
  members.run(100);
  const std::string line = at_third();
  INFO(line);
  CHECK_FALSE(has(line, "lag=0,"));
  CHECK_FALSE(has(line, "lag_bytes=0,"));
  const std::string ms = line.substr(line.find("lag_ms=") + 7);
  CHECK(std::stoul(ms) >= 100);
  CHECK(std::stoul(ms) < 2'000);
}

TEST_CASE("INFO replication: a node that is gone lags more and more", "[server]") {
  ThreeMembers members;
  const std::string name = fmt::format("replicas_at{}", members.number_of(2));
  const auto at_third = [&] { return line_of(members.ask(0, {"INFO", "replication"}), name); };
  const auto lag = [&] {
    const std::string line = at_third();
    return std::stoul(line.substr(line.find(",lag=") + 5));
  };
  CHECK(has(at_third(), "state=online,full=0,"));
  members.kill(2);
  REQUIRE(members.run_until([&] { return has(at_third(), "state=unreachable,"); }));
  const auto write = [&] {
    for (int i = 0; i < 20; ++i) {
      const std::string key = fmt::format("{}", i);
      REQUIRE(members.run_until([&] { return members.ask(0, {"SET", key, "v"}) == "+OK\r\n"; }));
    }
  };
  write();
  const uint64_t first = lag();
  CHECK(first > 0);
  CHECK_FALSE(has(at_third(), "lag_bytes=0,"));
  write();
  CHECK(lag() > first);
}

}  // namespace quoris::server
