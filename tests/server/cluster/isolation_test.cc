// Blocked clients and subscribers of a node that is cut off from the majority.
#include <catch2/catch.hpp>
#include <vector>

#include "tests/server/cluster/three_members.h"

namespace quoris::server::isolation_test {
namespace {

using Client = DurableMachine::Client;
using Words = std::initializer_list<std::string_view>;

// Connects, chooses the level, and sends a command. Drops the reply if one comes at once.
Client start_client(Members& members, size_t index, Words words,
                    std::string_view level = "QUORUM") {
  Client client = members.machine(index).connect();
  REQUIRE(members.machine(index).at_once(client, {"CONSISTENCY", level}) == "+OK\r\n");
  static_cast<void>(members.machine(index).at_once(client, words));
  return client;
}

std::vector<Client> start_waiters(ThreeMembers& members, size_t index) {
  std::vector<Client> waiters;
  // The keys' primary is the node itself, or another node.
  for (const size_t primary : {index, (index + 1) % 3}) {
    const std::string key = members.key_led_by(primary);
    waiters.push_back(start_client(members, index, {"BLPOP", key, "0"}));
    waiters.push_back(start_client(members, index, {"BLPOP", key, "600"}, "ANY"));
    waiters.push_back(start_client(members, index, {"BZPOPMIN", key, "0"}));
    waiters.push_back(start_client(members, index, {"XREAD", "BLOCK", "0", "STREAMS", key, "$"}));
  }
  waiters.push_back(start_client(members, index, {"WAIT", "5", "0"}));
  members.run(100);
  return waiters;
}

std::vector<Client> start_subscribers(Members& members, size_t index) {
  return {start_client(members, index, {"SUBSCRIBE", "news"}),
          start_client(members, index, {"PSUBSCRIBE", "__keyspace@0__:*"}, "ONE"),
          start_client(members, index, {"SSUBSCRIBE", "news"})};
}

bool is_disconnected(const Client& client) { return client.record->closed_after_write; }

}  // namespace

TEST_CASE("isolation: blocked clients get an error and subscribers are disconnected", "[server]") {
  ThreeMembers members;
  const size_t leader = members.world.leader();
  const size_t index = GENERATE(true, false) ? leader : (leader + 1) % 3;
  std::vector<Client> waiters = start_waiters(members, index);
  const std::vector<Client> subscribers = start_subscribers(members, index);
  Client local_subscriber = start_client(members, index, {"SUBSCRIBE", "news"}, "ANY");
  const Client idle = start_client(members, index, {"PING"});
  members.world.isolate(index);
  waiters.push_back(start_client(members, index, {"WAITCONVERGED", "0"}));
  Client handoff = start_client(members, index, {"WAITCONVERGED", "0"}, "ANY");
  members.run(4'500);
  for (Client& waiter : waiters) {
    CAPTURE(&waiter - waiters.data());
    CHECK_THAT(waiter.received(), Catch::StartsWith("-UNAVAILABLE "));
    CHECK(members.machine(index).at_once(waiter, {"PING"}) == "+PONG\r\n");
  }
  for (const Client& subscriber : subscribers) CHECK(is_disconnected(subscriber));
  CHECK_FALSE(is_disconnected(idle));
  CHECK(members.ask(index, {"PUBLISH", "news", "lost"}).starts_with("-UNAVAILABLE "));
  static_cast<void>(start_client(members, index, {"PUBLISH", "news", "local"}, "ANY"));
  CHECK(has(local_subscriber.received(), "local"));

  const Client late = start_client(members, index, {"SUBSCRIBE", "+switch-master"});
  members.run(600);
  CHECK(is_disconnected(late));

  members.world.mend();
  REQUIRE(members.run_until([&] { return !handoff.record->received.empty(); }));
  CHECK(handoff.received() == ":1\r\n");
  const Client back = start_client(members, index, {"SUBSCRIBE", "news"});
  members.run(600);
  CHECK_FALSE(is_disconnected(back));
  CHECK_FALSE(is_disconnected(local_subscriber));
}

TEST_CASE("isolation: a node that hears the others but is not heard is isolated", "[server]") {
  ThreeMembers members;
  const size_t index = (members.world.leader() + 1) % 3;
  const Client subscriber = start_client(members, index, {"SUBSCRIBE", "news"});
  const std::vector<std::string_view> rule = {"DROP", "100", "TO", "ALL"};
  REQUIRE(members.world.node(index).member().fault(rule));
  CHECK(members.run_until([&] { return is_disconnected(subscriber); }, 5'000));
}

TEST_CASE("isolation: an election or a short network partition sends no client away", "[server]") {
  ThreeMembers members;
  // A member that is declared down may have lost messages, which is another reason to disconnect.
  for (const size_t i : {0, 1, 2}) members.machine(i).set("pubsub-disconnect-on-loss", "no");
  const size_t leader = members.world.leader();
  const size_t index = (leader + 1) % 3;
  std::vector<Client> waiters = start_waiters(members, index);
  const std::vector<Client> subscribers = start_subscribers(members, index);
  SECTION("the leader is cut off") { members.world.isolate(leader); }
  SECTION("the node is cut off until it refuses commands") {
    members.world.isolate(index);
    const member::Replication& replication =
        members.machine(index).node().shared_data()->replication();
    REQUIRE(members.run_until([&] { return replication.is_cut_off(); }));
    members.run(600);
    members.world.mend();
  }
  members.run(5'000);
  for (Client& waiter : waiters) CHECK(waiter.received().empty());
  for (const Client& subscriber : subscribers) CHECK_FALSE(is_disconnected(subscriber));
}

TEST_CASE("isolation: a node that reaches a majority waits for a late election", "[server]") {
  ThreeMembers members;
  const size_t leader = members.world.leader();
  const size_t index = (leader + 1) % 3;
  member::Member& member = members.world.node(index).member();
  const member::Replication& replication =
      members.machine(index).node().shared_data()->replication();
  const auto is_cut_off = [&] { return replication.is_cut_off(); };
  // This delays the votes, but not the heartbeats of the links.
  const std::vector<std::string_view> rule = {"DELAY", "9000", "TO", "ALL"};
  REQUIRE(member.fault(rule));
  members.world.isolate(leader);
  CHECK_FALSE(members.run_until(is_cut_off, 2'000));
  REQUIRE_FALSE(member.has_lease());
  SECTION("until it loses the majority") {
    members.world.isolate(index);
    CHECK(members.run_until(is_cut_off, 1'050));
  }
  SECTION("for a limited time") { CHECK(members.run_until(is_cut_off, 2'000)); }
}

}  // namespace quoris::server::isolation_test
