// With one partition, the master of the clients is the primary.
#include <catch2/catch.hpp>
#include <set>

#include "tests/server/cluster/inline_client.h"

namespace quoris::server::master_handover_test {

namespace {

// Returns the master, after checking that all nodes name it, and that it is the primary.
size_t agreed_master(Members& members) {
  const size_t master = master_index(members, 0);
  for (const size_t node : {0, 1, 2}) {
    CHECK(master_index(members, node) == master);
    CHECK(members.machine(node).node().shared_data()->is_led_here(DbIndex{0}) == (node == master));
  }
  return master;
}

}  // namespace

TEST_CASE("master handover: SENTINEL FAILOVER visits every replica", "[server]") {
  ThreeMembers members(0, 1);
  std::set<size_t> masters;
  for (int drill = 0; drill < 3; ++drill) {
    const size_t master = agreed_master(members);
    masters.insert(master);
    InlineClient admin(members, (master + 1) % 3);
    InlineClient writer(members, (master + 2) % 3);
    InlineClient displaced(members, master);
    admin.send("SENTINEL FAILOVER mymaster");
    std::string replies = writer.ask("DEL n");
    for (int i = 0; i < 200; ++i) replies += writer.ask("INCR n", 1);
    members.run(1'500);
    CHECK_FALSE(has(replies + writer.received(), "-"));
    CHECK(writer.ask("GET n") == "$3 200");
    CHECK(admin.received() == "+OK");
    CHECK(displaced.ask("GET n").empty());
  }
  CHECK(masters.size() == 3);
}

TEST_CASE("master handover: the role stays after a restart, and leaves a draining node",
          "[server]") {
  ThreeMembers members(0, 1);
  members.kill(0);
  REQUIRE(members.run_until([&] { return master_index(members, 1) != SIZE_MAX; }));
  const size_t master = master_index(members, 1);
  static_cast<void>(members.begin_life(0));
  members.run(10'000);
  CHECK(agreed_master(members) == master);
  members.machine(master).set("shutdown-drain-time", "5000");
  InlineClient(members, master).ask("SHUTDOWN", 1'000);
  CHECK(agreed_master(members) != master);
}

}  // namespace quoris::server::master_handover_test
