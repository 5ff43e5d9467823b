// Settings that the cluster's map has, and the commands about moves, on three nodes.
#include "config/map_settings.h"

#include <algorithm>
#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server::map_settings_test {
namespace {

// Of CONFIG GET with one name.
std::string value_at(ThreeMembers& members, size_t index, std::string_view name) {
  const std::string reply = members.ask(index, {"CONFIG", "GET", name});
  const size_t end = reply.rfind("\r\n");
  const size_t begin = reply.rfind('\n', end - 1) + 1;
  return reply.substr(begin, end - begin);
}

bool has_everywhere(ThreeMembers& members, std::string_view name, std::string_view value) {
  members.run(1'000);
  for (size_t i = 0; i < 3; ++i) {
    if (value_at(members, i, name) != value) return false;
  }
  return true;
}

bool has_warned(ThreeMembers& members, size_t index, std::string_view part) {
  const std::vector<std::string>& lines = members.machine(index).log_lines();
  return std::ranges::any_of(lines, [part](const std::string& line) { return has(line, part); });
}

}  // namespace

TEST_CASE("map keys: each cluster-wide setting has a row", "[server]") {
  const topology::ClusterMap map;
  for (const SettingRow& row : setting_rows()) {
    if (!row.has(in_map) || row.name == "rack" || row.name == "weight") continue;
    INFO(row.name);
    for (const topology::MapChange& change : changes_to_set(map, row, NodeNumber{1}, "7")) {
      const auto* const set = std::get_if<topology::SetSetting>(&change);
      if (set != nullptr) CHECK(topology::find_map_key_row(set->name) != nullptr);
    }
  }
}

TEST_CASE("CONFIG SET of what the map has: all nodes follow, and a start is told", "[server]") {
  ThreeMembers members;
  CHECK(value_at(members, 1, "replication-factor") == "3");
  CHECK(value_at(members, 1, "weight") == "1");
  CHECK(members.ask(1, {"CONFIG", "SET", "consistency", "one"}) == "+OK\r\n");
  CHECK(value_at(members, 1, "consistency") == "ONE");
  CHECK(has_everywhere(members, "consistency", "ONE"));
  CHECK(members.ask(2, {"CONFIG", "SET", "repair-interval", "7"}) == "+OK\r\n");
  CHECK(has_everywhere(members, "repair-interval", "7"));
  CHECK(members.ask(0, {"CONFIG", "SET", "timeout", "9"}) == "+OK\r\n");
  CHECK(value_at(members, 1, "timeout") == "0");

  members.kill(2);
  members.machine(2).set("repair-interval", "99");
  static_cast<void>(members.begin_life(2));
  REQUIRE(members.run_until([&] { return members.is_settled(); }, 60'000));
  CHECK(value_at(members, 2, "repair-interval") == "7");
  CHECK(members.run_until([&] {
    return has_warned(members, 2, "configured repair-interval 99: the cluster-wide value is 7");
  }));
}

TEST_CASE("CONFIG SET of what the map has: one at a time, and nothing of what is refused",
          "[server]") {
  ThreeMembers members;
  const std::string both =
      members.ask(0, {"CONFIG", "SET", "timeout", "5", "repair-interval", "5"});
  CHECK(has(both, "(possibly related to argument 'repair-interval')"));
  CHECK(value_at(members, 0, "timeout") == "0");
  // What stays as it is doesn't count.
  CHECK(members.ask(0, {"CONFIG", "SET", "timeout", "0", "repair-interval", "5"}) == "+OK\r\n");
  CHECK(has(members.ask(0, {"CONFIG", "SET", "replication-factor", "8"}), "between 0 and 7"));
  CHECK(has(members.ask(0, {"CONFIG", "SET", "replication-factor", "0"}), "at least 1"));
  CHECK(has(members.ask(0, {"CONFIG", "SET", "partitions", "4"}), "immutable"));
  CHECK(has(members.ask(0, {"CONFIG", "SET", "rack", "a b"}), "-ERR CONFIG SET failed"));
  CHECK(has_everywhere(members, "replication-factor", "3"));
}

TEST_CASE("CLUSTER CANCEL, REBALANCE and PLAN: a factor that is taken back", "[server]") {
  ThreeMembers members;
  CHECK(has(members.ask(0, {"CLUSTER", "CANCEL"}), "-ERR there is nothing to cancel"));
  CHECK(members.ask(1, {"CLUSTER", "REBALANCE", "PAUSE"}) == "+OK\r\n");
  members.run(500);
  CHECK(has(members.ask(2, {"INFO", "cluster"}), "cluster_rebalancing:paused"));
  CHECK(has(members.ask(2, {"NODES"}), "MOVES"));
  const std::string supposed = members.ask(2, {"CLUSTER", "PLAN", "REPLICATION-FACTOR", "2"});
  CHECK(has(supposed, "to-move\r\n:8\r\n"));
  CHECK(has(supposed, " copies\r\n"));
  CHECK(value_at(members, 2, "replication-factor") == "3");
  CHECK(members.ask(2, {"CONFIG", "SET", "replication-factor", "2"}) == "+OK\r\n");
  members.run(1'000);
  CHECK(has(members.ask(0, {"CLUSTER", "PLAN"}), "to-move\r\n:8\r\n"));
  CHECK(members.ask(0, {"CLUSTER", "CANCEL"}) == "+OK\r\n");
  CHECK(has_everywhere(members, "replication-factor", "3"));
  CHECK(members.ask(0, {"CLUSTER", "REBALANCE", "RESUME"}) == "+OK\r\n");
  CHECK(members.run_until([&] { return members.is_settled(); }, 10'000));
  CHECK_FALSE(has(members.ask(2, {"NODES"}), "MOVES"));
}

TEST_CASE("CLUSTER PLAN: a node that joins, takes another one's place, or is given up",
          "[server]") {
  ThreeMembers members;
  const auto plan = [&](std::initializer_list<std::string_view> words) {
    return members.ask(1, words);
  };
  CHECK(has(plan({"CLUSTER", "PLAN", "JOIN", "n4"}), "n4\r\n$13\r\n0 -> 6 copies"));
  CHECK(has(plan({"CLUSTER", "PLAN", "JOIN", "n4", "JOIN", "n5", "WEIGHT", "n5", "3"}),
            "n5\r\n$13\r\n0 -> 8 copies"));
  CHECK(has(plan({"CLUSTER", "PLAN", "REMOVE", "n3"}), "n3\r\n$13\r\n8 -> 0 copies"));
  // How many failures are borne afterwards.
  const auto tolerated = [&](std::initializer_list<std::string_view> words) {
    const std::string reply = plan(words);
    constexpr std::string_view kField = "failures-tolerated\r\n:";
    return reply.at(reply.find(kField) + kField.size());
  };
  CHECK(tolerated({"CLUSTER", "PLAN"}) == '1');
  CHECK(tolerated({"CLUSTER", "PLAN", "REMOVE", "n3"}) == '0');
  CHECK(tolerated({"CLUSTER", "PLAN", "LEAVE", "n3"}) == '0');
  CHECK(tolerated({"CLUSTER", "PLAN", "LEAVE", "n3", "JOIN", "n4"}) == '1');
  CHECK(tolerated({"CLUSTER", "PLAN", "REPLICATION-FACTOR", "2"}) == '0');
  CHECK(tolerated({"CLUSTER", "PLAN", "JOIN", "n4", "JOIN", "n5"}) == '1');
  // Each of three has all copies, whatever it weighs: it becomes primary of more.
  const std::string heavier = plan({"CLUSTER", "PLAN", "WEIGHT", "n3", "16"});
  CHECK(has(heavier, "to-move\r\n:0\r\n"));
  CHECK_FALSE(has(heavier, "to-hand-over\r\n:0\r\n"));
  CHECK(has(plan({"CLUSTER", "PLAN", "JOIN", "n3"}), "-ERR the node-id n3 is already used"));
  CHECK(has(plan({"CLUSTER", "PLAN", "JOIN", "4"}), "-ERR a node name may contain only"));
  members.kill(2);
  members.run(5'000);
  const std::string replaced = plan({"CLUSTER", "PLAN", "JOIN", "n3"});
  CHECK(has(replaced, "n3#3\r\n$13\r\n8 -> 0 copies"));
  CHECK(has(replaced, "n3\r\n$13\r\n0 -> 8 copies"));
  CHECK_FALSE(has(members.ask(1, {"NODES"}), "n3#"));
}

TEST_CASE("CLUSTER PLAN: wishes that make no sense are refused, HELP names those there are",
          "[server]") {
  ThreeMembers members;
  const auto plan = [&](std::initializer_list<std::string_view> words) {
    return members.ask(0, words);
  };
  const std::string help = plan({"CLUSTER", "PLAN", "help"});
  CHECK(has(help, "\r\n+CLUSTER PLAN <subcommand> [<arg>"));
  CHECK(has(help, "\r\n+RACK <node> <rack>\r\n"));
  CHECK(has(plan({"CLUSTER", "PLAN", "LEAVE"}), "-ERR syntax"));
  CHECK(has(plan({"CLUSTER", "PLAN", "STAY", "n1"}), "'STAY': use JOIN, LEAVE, REMOVE,"));
  CHECK(has(plan({"CLUSTER", "PLAN", "STAY"}), "Try CLUSTER PLAN HELP."));
  CHECK(has(plan({"CLUSTER", "PLAN", "LEAVE", "nobody"}), "-ERR no node"));
  CHECK(has(plan({"CLUSTER", "PLAN", "WEIGHT", "n1", "17"}), "-ERR value is out of range"));
  CHECK(has(plan({"CLUSTER", "PLAN", "RACK", "n1", "a b"}), "-ERR a rack"));
  CHECK(has(plan({"CLUSTER", "PLAN", "LEAVE", "n1", "LEAVE", "n2", "LEAVE", "n3"}),
            "-ERR no other member would remain"));
  CHECK(has(plan({"CLUSTER", "REBALANCE", "STOP"}), "-ERR syntax"));
}

}  // namespace quoris::server::map_settings_test
