// Users of a cluster: the same on every node, and their rules hold wherever a request runs.
#include "config/map_users.h"

#include <algorithm>
#include <array>
#include <catch2/catch.hpp>
#include <deque>
#include <string>
#include <vector>

#include "base/conditions/table.h"
#include "cluster/raft/raft_storage.h"
#include "cluster/topology/operator_settings.h"
#include "tests/fails_with.h"
#include "tests/server/cluster/inline_client.h"

namespace quoris::server::map_users_test {

TEST_CASE("users of a cluster are on every node, also on one that comes back", "[server][rights]") {
  ThreeMembers members;
  CHECK(members.ask(1, {"ACL", "SETUSER", "bob", "on", ">secret", "+get", "~a"}) == "+OK\r\n");
  members.run(1'000);
  for (const size_t index : {0, 1, 2}) {
    CHECK(has(members.ask(index, {"ACL", "LIST"}), " ~a resetchannels -@all +get"));
  }
  members.kill(2);
  CHECK(members.ask(0, {"ACL", "SETUSER", "bob", "+set"}) == "+OK\r\n");
  CHECK(members.ask(0, {"ACL", "SETUSER", "carol"}) == "+OK\r\n");
  static_cast<void>(members.begin_life(2));
  REQUIRE(members.run_until([&] { return members.is_settled(); }, 60'000));
  CHECK(has(members.ask(2, {"ACL", "LIST"}), " +set"));
  CHECK(members.ask(2, {"ACL", "DELUSER", "carol", "nobody"}) == ":1\r\n");
  members.run(1'000);
  CHECK(members.ask(0, {"ACL", "GETUSER", "carol"}) == "$-1\r\n");
  CHECK(has(members.ask(0, {"ACL", "SETUSER", "bob", "+nosuch"}), "-ERR Error in ACL SETUSER"));
}

TEST_CASE("users of a cluster: a revocation is on all disks at its reply", "[server][rights]") {
  fails_with("users: a revocation is acknowledged before it is on disk");
  ThreeMembers members;
  REQUIRE(members.ask(0, {"ACL", "SETUSER", "bob", "on", ">secret"}) == "+OK\r\n");
  const auto check_disks = [&members] {
    for (const size_t index : {0, 1, 2}) {
      CHECK(members.world.control(index).storage()->durable_commit() >=
            members.world.node(0).member().map().version);
    }
  };
  members.run(3'000);
  CHECK(members.ask(0, {"ACL", "SETUSER", "bob", "resetpass"}) == "+OK\r\n");
  check_disks();
  CHECK(members.ask(0, {"ACL", "DELUSER", "bob"}) == ":1\r\n");
  check_disks();
}

TEST_CASE("users of a cluster: a revocation waits for a member that is loading",
          "[server][rights]") {
  fails_with("users: a revocation skips a loading member");
  ThreeMembers members;
  REQUIRE(members.ask(0, {"ACL", "SETUSER", "bob", "on", ">secret"}) == "+OK\r\n");
  members.kill(2);
  members.run(GENERATE(0U, 4'000U));  // the longer outage marks it as down
  members.machine(2).never_loads = true;
  REQUIRE_FALSE(members.begin_life(2));
  members.world.node(2).member().set_loading(true);
  members.run(6'000);
  CHECK(members.ask(0, {"ACL", "DELUSER", "bob"}) == ":1\r\n");
  REQUIRE(members.machine(2).node().shared_data() == nullptr);
  CHECK(members.machine(2).node().modules().exec.rights().find("bob") == nullptr);
  CHECK(members.world.control(2).storage()->durable_commit() >=
        members.world.node(0).member().map().version);
}

TEST_CASE("users of a cluster: a loading member acknowledges no unconfirmed revocation",
          "[server][rights]") {
  ThreeMembers members;
  REQUIRE(members.ask(0, {"ACL", "SETUSER", "bob", "on", ">secret"}) == "+OK\r\n");
  members.kill(2);
  members.machine(2).never_loads = true;
  REQUIRE_FALSE(members.begin_life(2));
  members.world.node(2).member().set_loading(true);
  members.run(6'000);
  InlineClient client(members, 2);
  CHECK(client.ask("ACL DELUSER bob", 11'000).starts_with("-ERR the change is committed"));
  CHECK(members.machine(0).node().modules().exec.rights().find("bob") == nullptr);
}

TEST_CASE("users of a cluster: concurrent deletions are all stored", "[server][rights]") {
  ThreeMembers members;
  std::deque<InlineClient> clients;
  for (size_t i = 0; i < 12; ++i) clients.emplace_back(members, i % 3);
  for (size_t i = 0; i < clients.size(); ++i) clients[i].send("ACL DELUSER u" + std::to_string(i));
  members.run(2'000);
  for (InlineClient& client : clients) CHECK(client.received() == ":0");
  CHECK(deletions_in(members.world.node(0).member().map()).size() == clients.size());
}

TEST_CASE("users of a cluster: rates and levels are on every node", "[server][rights]") {
  ThreeMembers members;
  CHECK(members.ask(1, {"ACL", "SETUSER", "bob", "on", "nopass", "+@all"}) == "+OK\r\n");
  CHECK(members.ask(1, {"ACL", "SETUSER", "bob", "rate=7", "consistency=one"}) == "+OK\r\n");
  members.run(1'000);
  for (const size_t index : {0, 1, 2}) {
    CHECK(has(members.ask(index, {"ACL", "LIST"}), "user bob on nopass rate=7 consistency=one "));
  }
  CHECK(members.ask(2, {"ACL", "SETUSER", "bob", "rate=0"}) == "+OK\r\n");
  members.run(1'000);
  CHECK(has(members.ask(0, {"ACL", "LIST"}), "user bob on nopass consistency=one "));
  CHECK(has(members.ask(0, {"ACL", "SETUSER", "bob", "rate=x"}), "The rate must be 0"));
}

TEST_CASE("users of a cluster: a refused change doesn't begin them", "[server][rights]") {
  ThreeMembers members;
  const std::string keys = "~" + std::string(topology::kSettingValueMax, 'k');
  CHECK(has(members.ask(0, {"ACL", "SETUSER", "bob", keys}), "4 KiB of rules each"));
  CHECK(members.world.node(0).member().map().find_setting(topology::kUsersSetting) == nullptr);
  CHECK(members.ask(0, {"ACL", "SETUSER", "bob", "~k"}) == "+OK\r\n");
  CHECK(members.world.node(0).member().map().find_setting(topology::kUsersSetting) != nullptr);
}

TEST_CASE("users of a cluster: all together fit into what a newcomer is told", "[server][rights]") {
  ThreeMembers members;
  const std::string keys = "~" + std::string(4'020, 'k');
  constexpr size_t kMost = MapUsers::kBytesMax / topology::kSettingValueMax;
  const auto add = [&](size_t number) {
    return members.ask(0, {"ACL", "SETUSER", "u" + std::to_string(number), keys});
  };
  for (size_t i = 0; i < kMost; ++i) REQUIRE(add(i) == "+OK\r\n");
  CHECK(has(add(kMost), "256 KiB of ACL rules in total"));
  CHECK(members.ask(0, {"ACL", "DELUSER", "u0"}) == ":1\r\n");
  CHECK(add(kMost) == "+OK\r\n");
}

TEST_CASE("the default user of a cluster: CONFIG SET requirepass changes all nodes",
          "[server][rights]") {
  ThreeMembers members;
  const auto accepting = [&members](std::string_view password) {
    return std::ranges::count_if(std::array{0, 1, 2}, [&](size_t index) {
      return members.machine(index).node().exec().rights().find("default")->may_log_in(password);
    });
  };
  CHECK(members.ask(0, {"CONFIG", "SET", "requirepass", ""}) == "+OK\r\n");
  CHECK_FALSE(default_user_in(members.world.node(0).member().map()));
  CHECK(has(members.ask(1, {"CONFIG", "SET", "requirepass", "x", "timeout", "9"}), "separate"));
  CHECK(members.ask(0, {"ACL", "SETUSER", "default", "-debug"}) == "+OK\r\n");
  CHECK(has(members.ask(1, {"CLUSTER", "CONFIG", "LOCAL", "requirepass", "x"}), "cluster map"));
  InlineClient admin(members, 2);
  CHECK(members.ask(1, {"CONFIG", "SET", "requirepass", "fresh"}) == "+OK\r\n");
  CHECK(accepting("fresh") == 3);
  CHECK(accepting("other") == 0);
  CHECK(has(admin.ask("ACL LIST"), "-debug"));
  members.run(1'000);
  CHECK_FALSE(members.world.control(0).conditions().has(Condition::password_changing));
  // This node's own setting is still empty.
  CHECK(admin.ask("CONFIG SET requirepass \"\"", 1'000) == "+OK");
  CHECK(accepting("other") == 3);
}

TEST_CASE("users of a cluster: CLIENT KILL USER covers all nodes", "[server][rights]") {
  ThreeMembers members;
  REQUIRE(members.ask(0, {"ACL", "SETUSER", "bob", "on", ">word", "+@all"}) == "+OK\r\n");
  InlineClient here(members, 0);
  InlineClient there(members, 1);
  InlineClient other(members, 1);
  for (InlineClient* bob : {&here, &there}) REQUIRE(bob->ask("AUTH bob word") == "+OK");
  InlineClient admin(members, 0);
  SECTION("by itself") { CHECK(admin.ask("CLIENT KILL USER bob") == ":2"); }
  SECTION("inside MULTI") { CHECK(admin.ask("MULTI;CLIENT KILL USER bob;EXEC").ends_with(":1")); }
  const std::string clients = other.ask("CLIENT LIST");
  CHECK(has(clients, "user=default"));
  CHECK_FALSE(has(clients, "user=bob"));
}

TEST_CASE("a script runs with the rights of who sent it, at whatever node", "[server][rights]") {
  ThreeMembers members;
  REQUIRE(members.ask(0, {"ACL", "SETUSER", "default", "-@all", "+eval", "+get", "+multi", "+exec",
                          "+acl", "+cluster", "resetkeys", "~a*"}) == "+OK\r\n");
  members.run(1'000);
  for (const std::string_view key : {"a1", "a2", "a3", "a4", "a5", "a6"}) {
    CAPTURE(key);
    CHECK(members.ask(0, {"EVAL", "return redis.call('get', KEYS[1])", "1", key}) == "$-1\r\n");
    CHECK(has(members.ask(0, {"EVAL", "return redis.call('set', KEYS[1], 1)", "1", key}),
              "can't run this command"));
    CHECK(has(members.ask(0, {"GET", "b"}), "-NOPERM"));
  }
}

}  // namespace quoris::server::map_users_test
