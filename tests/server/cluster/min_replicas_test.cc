// min-replicas-to-write in a cluster. redis-tests compares a single node with redis-server.
#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server {
namespace {

constexpr std::string_view kTooFew = "NOREPLICAS Not enough good replicas to write.";

}  // namespace

TEST_CASE("min-replicas: every kind of write is refused while a replica is missing", "[server]") {
  ThreeMembers members;
  REQUIRE(members.ask(1, {"CONFIG", "SET", "min-replicas-to-write", "2"}) == "+OK\r\n");
  const std::string key = members.key_led_by(0);
  REQUIRE(members.ask(1, {"SET", key, "1"}) == "+OK\r\n");
  CHECK(has(members.ask(0, {"INFO", "replication"}), "min_slaves_good_slaves:2\r\n"));
  members.kill(2);
  members.run(2'500);
  for (const size_t node : {0, 1}) {
    for (const std::string_view level : {"ANY", "ONE", "QUORUM"}) {
      CAPTURE(node, level);
      CHECK(has(members.ask(node, {"CONSISTENCY", level, "SET", key, "2"}), kTooFew));
    }
    CHECK(has(members.ask(node, {"MSET", "a", "2", "b", "2", key, "2"}), kTooFew));
    CHECK(has(members.ask(node, {"EVAL", "return redis.call('DEL', KEYS[1])", "1", key}), kTooFew));
    CHECK(members.ask(node, {"EVAL", "return redis.call('GET', KEYS[1])", "1", key}) ==
          "$1\r\n1\r\n");
    DurableMachine::Client client = members.machine(node).connect();
    REQUIRE(members.machine(node).at_once(client, {"MULTI"}) == "+OK\r\n");
    REQUIRE(members.machine(node).at_once(client, {"INCR", key}) == "+QUEUED\r\n");
    members.machine(node).send(client, {"EXEC"});
    members.run(100);
    CHECK(has(client.received(), kTooFew));
    CHECK(members.ask(node, {"GET", key}) == "$1\r\n1\r\n");
  }
  REQUIRE(members.begin_life(2));
  REQUIRE(members.run_until([&] { return members.ask(1, {"INCRBY", key, "0"}) == ":1\r\n"; }));
  CHECK(members.ask(1, {"INCR", key}) == ":2\r\n");
}

TEST_CASE("min-replicas: a replica whose disk stands still counts until max-lag", "[server]") {
  ThreeMembers members;
  REQUIRE(members.ask(0, {"CONFIG", "SET", "min-replicas-to-write", "2"}) == "+OK\r\n");
  REQUIRE(members.ask(0, {"CONFIG", "SET", "min-replicas-max-lag", "1"}) == "+OK\r\n");
  const std::string key = members.key_led_by(0);
  // Time without writes is no lag.
  members.run(1'500);
  members.machine(2).set("appendfsync", "always");
  members.machine(2).disk().set_latency_us(60'000'000);
  CHECK(members.ask(0, {"INCR", key}) == ":1\r\n");
  members.run(500);
  CHECK(members.ask(0, {"INCR", key}) == ":2\r\n");
  members.run(700);
  CHECK(has(members.ask(0, {"INCR", key}), kTooFew));
  REQUIRE(members.ask(0, {"CONFIG", "SET", "min-replicas-max-lag", "0"}) == "+OK\r\n");
  CHECK(members.ask(0, {"INCR", key}) == ":3\r\n");
}

TEST_CASE("min-replicas: changes of epoch refuse no writes", "[server]") {
  ThreeMembers members(1);
  REQUIRE(members.ask(0, {"CONFIG", "SET", "min-replicas-to-write", "2"}) == "+OK\r\n");
  static_cast<void>(members.begin_life(3));
  DurableMachine::Client client = members.machine(0).connect();
  const auto has_joined = [&] {
    SharedData* const data = members.machine(3).node().shared_data();
    return data != nullptr && data->replication().is_ready();
  };
  for (int ms = 0; !has_joined(); ++ms) {
    REQUIRE(ms < 10'000);
    members.machine(0).send(client, {"INCR", std::to_string(ms % 32)});
    members.run(1);
  }
  members.run(100);
  CHECK_FALSE(has(client.received(), kTooFew));
}

}  // namespace quoris::server
