#include "monitoring/status_report.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"
#include "tests/server/node_fixture.h"

namespace quoris::server {

TEST_CASE("STATUS: a node that runs alone", "[status]") {
  TestNode node;
  TestClient client = node.connect();
  REQUIRE(client.ask({"SET", "a", "v"}) == "+OK\r\n");
  const std::string text = client.ask({"STATUS"});
  CHECK(has(text, "\"cluster\":null,"));
  CHECK(has(text, "\"address\":\"127.0.0.1:6379\",\"role\":\"leader\",\"state\":\"alive\""));
  CHECK(has(text, "\"is_self\":true"));
  CHECK(has(text, "\"keys\":1,\"memory\":1000000,\"maxmemory\":0,"));
  CHECK(has(text, "\"partitions\":null,"));
  CHECK(has(text, "\"quorum\":{\"reads\":0,\"writes\":0}"));
  CHECK(has(text, "\"lag\":[]"));
}

TEST_CASE("STATUS: slow commands, for whom may see them", "[status]") {
  TestNode node;
  TestClient admin = node.connect();
  REQUIRE(admin.ask({"CONFIG", "SET", "slowlog-log-slower-than", "0"}) == "+OK\r\n");
  REQUIRE(admin.ask({"SET", "<b>\"\n\xff", std::string(1'000, 'v')}) == "+OK\r\n");
  REQUIRE(admin.ask({"CONFIG", "SET", "slowlog-log-slower-than", "-1"}) == "+OK\r\n");
  const std::string text = admin.ask({"STATUS"});
  CHECK(has(text, "\"command\":\"SET \\u003cb\\u003e\\\"\\u000a\xef\xbf\xbd vvv"));
  REQUIRE(admin.ask({"ACL", "SETUSER", "bob", "on", "nopass", "+status"}) == "+OK\r\n");
  TestClient bob = node.connect();
  REQUIRE(bob.ask({"AUTH", "bob", "x"}) == "+OK\r\n");
  CHECK(has(bob.ask({"STATUS"}), "\"slow\":null,"));
  // To look at what he may see is no attempt to run it.
  CHECK(admin.ask({"ACL", "LOG"}) == "*0\r\n");
}

TEST_CASE("STATUS: all members with their figures", "[status]") {
  ThreeMembers members;
  for (int i = 0; i < 20; ++i) {
    REQUIRE(members.ask(0, {"SET", fmt::format("{}", i), "v"}) == "+OK\r\n");
  }
  members.machine(1).node().settings_changed();
  members.run(5'000);
  const std::string text = members.ask(0, {"STATUS"});
  CHECK(has(text, "\"in_touch\":true,"));
  CHECK(has(text, "\"failures_tolerated\":1,\"settled\":true,"));
  CHECK(has(text,
            "\"rebalancing\":{\"under_way\":0,\"waiting\":0,\"paused\":false,\"seconds_left\":0}"));
  CHECK(has(text, "\"quorum\":{\"reads\":0,\"writes\":20}"));
  CHECK_FALSE(has(text, "\"p50\":null"));
  CHECK(has(text, "\"if_it_fails\":null}"));
  size_t told = 0;
  // Each node holds the same keys.
  const std::string figures = fmt::format("\"keys\":20,\"memory\":{},",
                                          members.machine(0).node().storage().counted_memory());
  for (size_t at = 0; (at = text.find(figures, at)) != std::string::npos; ++at) ++told;
  INFO(text);
  CHECK(told == 3);  // the others have told theirs
  // Primary and copies of each partition.
  const size_t table = text.find("\"partitions\":[[");
  REQUIRE(table != std::string::npos);
  const std::string list = text.substr(table, text.find("]]", table) - table);
  CHECK(std::count(list.begin(), list.end(), ',') == 3 * ThreeMembers::kPartitions - 1);
}

}  // namespace quoris::server
