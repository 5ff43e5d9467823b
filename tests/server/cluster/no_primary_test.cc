// Keys of which no copy is left while the rest of the cluster is well.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "routing/shared_data.h"
#include "tests/server/cluster/three_members.h"

namespace quoris::server {

TEST_CASE("without a primary: blind writes at ANY are taken, all else is refused", "[server]") {
  ThreeMembers members;
  members.set_factor("1");
  const std::string key = members.key_led_by(2);
  REQUIRE(members.ask(0, {"SET", key, "1"}) == "+OK\r\n");
  members.kill(2);
  members.run(5'000);
  CHECK(has(members.ask(0, {"NODES"}), "DOWN"));
  const auto is_refused = [&](std::initializer_list<std::string_view> words) {
    return members.ask(0, words).starts_with("-NOPRIMARY nothing was done");
  };
  CHECK(is_refused({"INCR", key}));
  CHECK(is_refused({"CONSISTENCY", "ANY", "INCR", key}));
  CHECK(is_refused({"CONSISTENCY", "ANY", "SET", key, "2", "XX"}));
  CHECK(is_refused({"GET", key}));
  CHECK(members.ask(0, {"CONSISTENCY", "ANY", "SET", key, "5"}) == "+OK\r\n");
  CHECK(members.ask(0, {"CONSISTENCY", "ANY", "GET", key}) == "$1\r\n5\r\n");

  static_cast<void>(members.begin_life(2));
  CHECK(members.run_until([&] { return members.ask(1, {"GET", key}) == "$1\r\n5\r\n"; }, 30'000));
}

TEST_CASE("a majority that dies with a command: an error, or with close-on-uncertain the end",
          "[server]") {
  const bool closes = GENERATE(false, true);
  ThreeMembers members;
  const std::string key = members.key_led_by(2);
  members.machine(0).set("close-on-uncertain", closes ? "yes" : "no");
  DurableMachine::Client client = members.machine(0).connect();
  members.machine(0).send(client, {"INCR", key});
  members.machine(0).turn();
  members.kill(2);
  members.kill(1);
  const auto record = client.record;
  REQUIRE(members.run_until([&] { return record->destroyed || !record->received.empty(); }));
  CHECK(record->destroyed == closes);
  CHECK(record->received.starts_with("-UNCERTAIN ") == !closes);
  if (!closes) client.handler->on_closed();
}

TEST_CASE("a node with the only copies is removed: the plan warns, the loss counts", "[server]") {
  ThreeMembers members;
  const std::string_view factor = GENERATE("1", "3");
  const bool is_lost = factor == "1";
  members.set_factor(factor);
  const std::string key = members.key_led_by(2);
  REQUIRE(members.ask(0, {"SET", key, "1"}) == "+OK\r\n");
  const std::string number = fmt::format("{}", members.number_of(2));
  members.kill(2);
  REQUIRE(members.run_until([&] { return has(members.ask(0, {"NODES"}), "DOWN"); }));
  constexpr std::string_view kNoneLost = "\r\nlost\r\n:0\r\n";
  CHECK(has(members.ask(0, {"CLUSTER", "PLAN"}), kNoneLost));
  CHECK(has(members.ask(0, {"CLUSTER", "PLAN", "REMOVE", number}), kNoneLost) == !is_lost);
  REQUIRE((members.ask(0, {"CLUSTER", "REMOVE", number}) == "+OK\r\n") == !is_lost);
  if (is_lost) REQUIRE(members.ask(0, {"CLUSTER", "REMOVE", number, "FORCE"}) == "+OK\r\n");
  REQUIRE(members.run_until([&] { return members.is_settled(is_lost ? "1" : "2"); }, 30'000));
  CHECK(members.ask(0, {"EXISTS", key}) == (is_lost ? ":0\r\n" : ":1\r\n"));
  uint64_t losses = 0;
  for (const size_t index : {0, 1}) {
    losses += members.machine(index).node().shared_data()->replication().status().total.losses;
  }
  CHECK((losses > 0) == is_lost);
}

TEST_CASE("CLUSTER INFO: slots whose copies have no majority have failed", "[server]") {
  ThreeMembers members;
  const std::string_view factor = GENERATE("2", "3");
  members.set_factor(factor);
  members.kill(2);
  members.run(5'000);
  const std::string info = members.ask(0, {"CLUSTER", "INFO"});
  CHECK(has(info, "cluster_state:ok") == (factor == "3"));
  CHECK(has(info, "cluster_slots_fail:0") == (factor == "3"));
}

}  // namespace quoris::server
