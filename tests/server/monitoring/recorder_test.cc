#include "monitoring/recorder.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <string>
#include <variant>
#include <vector>

#include "cluster/topology/departures.h"
#include "cluster/topology/operator_settings.h"
#include "tests/server/cluster/three_members.h"
#include "tests/server/node_fixture.h"

namespace quoris::server {
namespace {

using Sentences = std::vector<std::string>;

// The values of one series of STATUS HISTORY, with commas between them.
std::string recorded_series(const std::string& history, const std::string& name) {
  const size_t found = history.find('"' + name + "\":[");
  REQUIRE(found != std::string::npos);
  const size_t begin = history.find('[', found) + 1;
  return history.substr(begin, history.find(']', begin) - begin);
}

// Nodes a, b and c with four partitions, of which a is the primary.
struct ObservedCluster {
  ObservedCluster() {
    for (const char* const name : {"a", "b", "c"}) add_member(name);
    map.partitions.resize(4);
    for (topology::Partition& partition : map.partitions) {
      partition.replicas = {NodeNumber{1}, NodeNumber{2}};
      partition.primary.node = NodeNumber{1};
    }
    view.leader = NodeNumber{1};
    REQUIRE(after_ms(0).empty());
  }

  void add_member(const char* name) {
    topology::Member& member = map.members.emplace_back();
    member.number = NodeNumber{static_cast<uint16_t>(map.members.size())};
    member.name = name;
    view.statuses.emplace_back();
  }

  // The events that the next view brings.
  Sentences after_ms(int64_t ms) {
    map.version = LogIndex{raw(map.version) + 1};
    EventLog log;
    events.observe(view, now_ms += ms, log);
    Sentences sentences;
    for (const NodeEvent& event : log.events()) sentences.push_back(describe(event));
    return sentences;
  }

  member::ClusterView view;
  topology::ClusterMap& map = view.lone;
  ClusterEvents events;
  int64_t now_ms = 0;
};

}  // namespace

TEST_CASE("history: rates are per interval, also across CONFIG RESETSTAT", "[history]") {
  TestNode node;
  TestClient client = node.connect();
  for (int i = 0; i < 10; ++i) REQUIRE(client.ask({"SET", "a", "v"}) == "+OK\r\n");
  for (int i = 0; i < 5; ++i) REQUIRE(client.ask({"INCR", "a"}).starts_with("-ERR"));
  node.advance_ms(10'000);
  REQUIRE(client.ask({"CONFIG", "RESETSTAT"}) == "+OK\r\n");
  node.advance_ms(5'000);
  const std::string history = client.ask({"STATUS", "history"});
  CHECK(recorded_series(history, "ops_per_s") == "3,0,0.2");
  CHECK(recorded_series(history, "errors_per_s") == "1,0,0");
  CHECK(recorded_series(history, "lag_ms") == "null,null,null");
  CHECK(has(recorded_series(history, "p99_us"), ",null,"));
  CHECK(has(history, "\"kind\":\"started\""));
  CHECK(client.ask({"STATUS", "nonsense"}) == "-ERR syntax error\r\n");
  CHECK(client.ask({"STATUS", "HISTORY", "1"}) == "-ERR syntax error\r\n");
}

TEST_CASE("history: only the last hour is kept, the oldest sample first", "[history]") {
  TestNode node;
  TestClient client = node.connect();
  Recorder recorder(node.node().modules());
  constexpr uint64_t kIntervalNs = Recorder::kSampleSeconds * 1'000'000'000;
  for (uint64_t i = 0; i < Recorder::kSamplesMax + 50; ++i) recorder.tick(i * kIntervalNs);
  REQUIRE(client.ask({"PING"}) == "+PONG\r\n");
  recorder.tick((Recorder::kSamplesMax + 50) * kIntervalNs);
  const std::string rates = recorded_series(recorder.text(), "ops_per_s");
  CHECK(std::ranges::count(rates, ',') == 719);
  CHECK(rates.ends_with(",0,0.2"));
}

TEST_CASE("events: the log is bounded, and merges counts that are close in time", "[history]") {
  EventLog log;
  const auto fail_over = [&log](int64_t time_ms, const char* node) {
    log.add({.time_ms = time_ms, .kind = EventKind::failover, .node = node, .count = 1});
  };
  fail_over(0, "a");
  fail_over(1, "b");
  fail_over(2, "a");
  fail_over(EventLog::kMergeMs + 3, "a");
  REQUIRE(log.events().size() == 3);
  CHECK(describe(log.events()[0]) == "Failover: 2 partitions of a got a new primary.");
  CHECK(describe(log.events()[2]) == "Failover: 1 partition of a got a new primary.");
  CHECK(log.revision() == 4);
  for (int i = 0; i < 1'000; ++i) log.add({.time_ms = i, .kind = EventKind::node_up});
  CHECK(log.events().size() == EventLog::kEventsMax);
  CHECK(log.events().back().time_ms == 999);
}

TEST_CASE("events: every kind has a sentence", "[history]") {
  for (uint8_t kind = 0; kind <= static_cast<uint8_t>(EventKind::log_recovered); ++kind) {
    CHECK(describe({.kind = static_cast<EventKind>(kind)}).ends_with('.'));
  }
}

TEST_CASE("events: a failover is told from a planned handover", "[history]") {
  ObservedCluster cluster;
  cluster.map.partitions[0].primary.node = NodeNumber{2};
  CHECK(cluster.after_ms(1) == Sentences{"Planned handover of 1 partition from a."});
  cluster.view.statuses[0].state = member::DisplayState::down;
  cluster.view.leader = NodeNumber{3};
  for (const size_t i : {1U, 2U}) cluster.map.partitions[i].primary.node = NodeNumber{2};
  CHECK(cluster.after_ms(1) == Sentences{"c became the Raft leader.", "a is down.",
                                         "Failover: 2 partitions of a got a new primary."});
  cluster.view.statuses[0].state = member::DisplayState::alive;
  cluster.map.members[0].boot = BootNumber{1};
  cluster.map.partitions[3].primary.node = NodeNumber{2};
  CHECK(cluster.after_ms(1) ==
        Sentences{"a restarted.", "a is up.", "Failover: 1 partition of a got a new primary."});
  CHECK(cluster.after_ms(1).empty());
}

TEST_CASE("events: a primary that failed and returned between two views had a failover",
          "[history]") {
  ObservedCluster cluster;
  cluster.map.members[0].changed = cluster.map.version;
  cluster.map.partitions[0].primary.node = NodeNumber{2};
  CHECK(cluster.after_ms(1) == Sentences{"Failover: 1 partition of a got a new primary."});
  cluster.map.members[0].changed = cluster.map.version;
  cluster.view.statuses[0].state = member::DisplayState::leaving;
  cluster.map.partitions[1].primary.node = NodeNumber{2};
  CHECK(cluster.after_ms(1) ==
        Sentences{"a is leaving the cluster.", "Planned handover of 1 partition from a."});
}

TEST_CASE("events: roles change as a cluster with one partition heals", "[history]") {
  ObservedCluster cluster;
  cluster.map.partitions.resize(1);
  cluster.events = {};
  REQUIRE(cluster.after_ms(1).empty());
  topology::Member& dead = cluster.map.members[0];
  dead.state = topology::MemberState::down;
  cluster.view.statuses[0].state = member::DisplayState::down;
  cluster.map.partitions[0].primary.node = NodeNumber{2};
  CHECK(cluster.after_ms(1) == Sentences{"a is down.",
                                         "Failover: 1 partition of a got a new primary.",
                                         "b became the primary."});
  const auto mark =
      std::get<topology::ReplaceSetting>(topology::mark_vacated(cluster.map, dead.number));
  cluster.map.settings.push_back({.name = mark.name, .value = mark.value.value_or("")});
  dead.departs = true;
  CHECK(cluster.after_ms(1) == Sentences{"Healing: other nodes take the place of a."});
  cluster.map.partitions[0].replicas = {NodeNumber{2}, NodeNumber{3}};
  CHECK(cluster.after_ms(1) == Sentences{"Healing: all replicas of a have been replaced.",
                                         "c became a replica.", "Rebalancing started."});
  dead.state = topology::MemberState::up;
  dead.departs = false;
  CHECK(cluster.after_ms(1) == Sentences{"a became a spare."});
}

TEST_CASE("events: rebalancing lasts through gaps and pauses", "[history]") {
  ObservedCluster cluster;
  cluster.add_member("d");
  cluster.map.partitions[0].replicas.back() = NodeNumber{4};
  CHECK(cluster.after_ms(1) == Sentences{"d joined the cluster.", "Rebalancing started."});
  CHECK(cluster.after_ms(2'000).empty());
  const topology::SetSetting pause = topology::pause_moves(true);
  cluster.map.settings.push_back({.name = pause.name, .value = pause.value.value_or("")});
  CHECK(cluster.after_ms(1) == Sentences{"Rebalancing was paused."});
  CHECK(cluster.after_ms(60'000).empty());
  cluster.map.settings.clear();
  cluster.map.partitions[1].replicas.back() = NodeNumber{4};
  CHECK(cluster.after_ms(1) == Sentences{"Rebalancing was resumed."});
  CHECK(cluster.after_ms(3'000) == Sentences{"Rebalancing ended after 2 partition moves."});
  cluster.map.members.pop_back();
  cluster.view.statuses.pop_back();
  CHECK(cluster.after_ms(1) == Sentences{"d left the cluster."});
}

}  // namespace quoris::server
