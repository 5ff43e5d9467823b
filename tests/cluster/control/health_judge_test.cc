#include "cluster/control/health/health_judge.h"

#include <catch2/catch.hpp>

#include "cluster/control/health/health_meters.h"
#include "tests/cluster/topology/test_cluster.h"
#include "tests/fails_with.h"

namespace quoris::control {
namespace {

using topology::Degradation;
using topology::MemberState;
using topology::testing::node;

// A judge whose verdicts are applied to a map. All links are fast until a test says otherwise.
struct JudgedCluster {
  explicit JudgedCluster(uint16_t size) {
    while (cluster.map.members.size() < size) static_cast<void>(cluster.join());
    static_cast<void>(cluster.settle());
    set(topology::kDataSetting, topology::kSharedData);
    for (topology::Member& member : cluster.map.members) {
      for (uint16_t peer = 1; peer <= size; ++peer) {
        reports[member.number].links.push_back({.peer = node(peer)});
      }
    }
    run(1);
  }

  void set(std::string_view name, std::string_view value) {
    cluster.must(topology::SetSetting{.name = std::string(name), .value = std::string(value)});
  }

  void delay_link(uint16_t one, uint16_t other, uint32_t ms) {
    reports[node(one)].links[other - 1U].round_trip_us = ms * 1000;
    reports[node(other)].links[one - 1U].round_trip_us = ms * 1000;
  }

  void delay_node(uint16_t one, uint32_t ms) {
    for (const topology::Member& other : cluster.map.members)
      delay_link(one, raw(other.number), ms);
  }

  void run(uint64_t seconds) {
    for (uint64_t round = 0; round < 4 * seconds; ++round) {
      now_us += HealthOptions().probe_us;
      judge.observe(cluster.map, reports, without_map, now_us);
      for (const topology::MapChange& change : judge.verdicts(cluster.map)) cluster.must(change);
    }
  }

  void freeze(uint16_t one) {
    cluster.set_state(node(one), MemberState::down);
    run(1);
    cluster.set_state(node(one), MemberState::up);
    run(1);
  }

  // One letter for each member: the first of its reason, or a dot.
  [[nodiscard]] std::string marks() const {
    std::string text;
    for (const topology::Member& member : cluster.map.members) {
      const Degradation reason = topology::degradation_of(cluster.map, member.number);
      text += reason == Degradation::none ? '.' : topology::name_of(reason).front();
    }
    return text;
  }

  [[nodiscard]] std::string after(uint64_t seconds) {
    run(seconds);
    return marks();
  }

  [[nodiscard]] bool is_primary(uint16_t one) const {
    return std::ranges::any_of(cluster.map.partitions, [one](const topology::Partition& partition) {
      return partition.primary.node == node(one);
    });
  }

  topology::testing::TestCluster cluster;
  HealthJudge judge{HealthOptions()};
  HealthReports reports;
  std::set<NodeNumber> without_map;
  uint64_t now_us = 0;
};

}  // namespace

TEST_CASE("health judge: a slow node is marked, then failed over, and gets nothing back",
          "[health]") {
  fails_with("health: the leader waits for a sick node's transfers");
  JudgedCluster test(3);
  test.delay_node(3, 100);
  CHECK(test.after(3) == "...");
  CHECK(test.after(2) == "..s");
  CHECK(test.is_primary(3));
  test.run(1);
  CHECK_FALSE(test.is_primary(3));
  static_cast<void>(test.cluster.settle());
  CHECK_FALSE(test.is_primary(3));
}

TEST_CASE("health judge: no failover is ordered that would need the degraded node", "[health]") {
  JudgedCluster test(3);
  test.without_map = {node(3)};
  test.cluster.set_state(node(2), MemberState::down);
  CHECK(test.after(10) == "..u");
  CHECK(test.is_primary(3));
}

TEST_CASE("health judge: a node that is not clearly at fault is not degraded", "[health]") {
  fails_with("health: a busy node is degraded");
  fails_with("health: nodes are not compared");
  JudgedCluster test(3);
  test.delay_node(3, 900);
  SECTION("all nodes are slow") { test.delay_link(1, 2, 200); }
  SECTION("one link is slow") { test.delay_link(1, 3, 0); }
  SECTION("the delay is small") { test.delay_node(3, 40); }
  SECTION("there is one observer") { test.reports.erase(node(2)); }
  SECTION("it runs a long command") { test.reports[node(3)].is_busy = true; }
  SECTION("it does most of the work") { test.reports[node(3)].cpu_permille = 950; }
  SECTION("it does most of the work on a shared machine") {
    test.reports[node(3)].cpu_permille = 200;
    test.reports[node(3)].is_lagging = true;
  }
  SECTION("the threshold is higher") { test.set(topology::kDegradedLatencySetting, "1000"); }
  CHECK(test.after(10) == "...");
}

TEST_CASE("health judge: CPU use does not excuse a throttled or distant node", "[health]") {
  JudgedCluster test(3);
  test.delay_node(3, 100);
  for (auto& [author, report] : test.reports) report.cpu_permille = 150;
  SECTION("throttled") { test.reports[node(3)].is_lagging = true; }
  SECTION("distant") { test.reports[node(3)].cpu_permille = 400; }
  CHECK(test.after(5) == "..s");
  test.set(topology::kDegradedLatencySetting, "0");
  CHECK(test.after(1) == "...");
}

TEST_CASE("health judge: two sick nodes of five do not discredit the others", "[health]") {
  JudgedCluster test(5);
  test.delay_node(1, 200);
  test.delay_node(4, kUnreachableUs / 1000);
  CHECK(test.after(5) == "s..u.");
}

TEST_CASE("health judge: recovery needs half the threshold, and longer after a relapse",
          "[health]") {
  fails_with("health: a node stays degraded");
  JudgedCluster test(3);
  const auto check_hold = [&test](uint64_t seconds) {
    test.delay_node(2, 60);
    REQUIRE(test.after(5) == ".s.");
    test.delay_node(2, 30);
    CHECK(test.after(seconds + 1) == ".s.");
    test.delay_node(2, 20);
    CHECK(test.after(seconds - 1) == ".s.");
    CHECK(test.after(2) == "...");
  };
  for (const uint64_t seconds : {10U, 20U, 40U}) check_hold(seconds);
  test.run(640);
  check_hold(10);
}

TEST_CASE("health judge: a distant node recovers from a spike", "[health]") {
  JudgedCluster test(3);
  test.delay_node(3, 400);
  REQUIRE(test.after(5) == "..s");
  test.delay_node(3, 40);
  test.run(15);
  test.delay_node(3, 60);  // brief noise does not restart the wait
  test.run(1);
  test.delay_node(3, 40);
  CHECK(test.after(10) == "..s");
  CHECK(test.after(3) == "...");
  CHECK(test.after(60) == "...");
}

TEST_CASE("health judge: a thin link degrades one end, unless that end is busy", "[health]") {
  JudgedCluster test(5);
  test.reports[node(1)].links[2].round_trip_us = kBottleneckRoundTripUs;
  test.reports[node(3)].cpu_permille = 950;
  CHECK(test.after(10) == ".....");
  test.reports[node(3)].cpu_permille = 0;
  CHECK(test.after(3) == ".....");
  test.reports[node(3)].links[0].round_trip_us = kBottleneckRoundTripUs;
  CHECK(test.after(10) == "..s..");
  for (int i = 0; i < 40; ++i) REQUIRE(test.after(1) == "..s..");
}

TEST_CASE("health judge: three failures in a minute are flapping", "[health]") {
  fails_with("health: a flapping node regains its partitions");
  JudgedCluster test(3);
  test.freeze(3);
  test.run(60);
  test.freeze(3);
  test.run(6);
  test.freeze(3);
  CHECK(test.marks() == "...");
  for (int i = 0; i < 5; ++i) {
    test.freeze(3);
    CHECK(test.after(5) == "..f");
  }
  CHECK(test.after(5) == "...");
}

TEST_CASE("health judge: a distant node recovers from flapping", "[health]") {
  JudgedCluster test(3);
  test.delay_node(3, 30);
  test.freeze(3);
  test.freeze(3);
  CHECK(test.marks() == "..f");
  CHECK(test.after(12) == "...");
}

TEST_CASE("health judge: two freezes in quick succession are flapping", "[health]") {
  JudgedCluster test(3);
  test.freeze(3);
  CHECK(test.after(2) == "...");
  test.freeze(3);
  CHECK(test.marks() == "..f");
}

TEST_CASE("health judge: a node that confirms its stuck links is replaced at once", "[health]") {
  fails_with("health: a node with stuck links is judged slowly");
  JudgedCluster test(3);
  for (const NodeNumber other : {node(1), node(2)}) {
    test.reports[other].links[2].round_trip_us = kStuckUs;
  }
  CHECK(test.after(1) == "...");
  SECTION("its own report arrives") { test.reports[node(3)].stuck_nodes = {node(3)}; }
  SECTION("its own report is outdated") { test.reports[node(2)].stuck_nodes = {node(3)}; }
  SECTION("its own report has expired") {
    test.reports.erase(node(3));
    test.reports[node(2)].stuck_nodes = {node(3)};
  }
  CHECK(test.after(1) == "..u");
  CHECK_FALSE(test.is_primary(3));
}

TEST_CASE("health judge: a stuck link that times out still confirms the verdict", "[health]") {
  const uint32_t first_report_us = GENERATE(kStuckUs, kUnreachableUs);
  JudgedCluster test(3);
  test.reports[node(3)].stuck_nodes = {node(3)};
  test.reports[node(2)].links[2].round_trip_us = kStuckUs;
  test.reports[node(1)].links[2].round_trip_us = first_report_us;
  test.now_us += HealthOptions().probe_us;
  test.judge.observe(test.cluster.map, test.reports, test.without_map, test.now_us);
  test.reports[node(1)].links[2].round_trip_us = kUnreachableUs;
  CHECK(test.after(1) == (first_report_us == kStuckUs ? "..u" : "..."));
}

TEST_CASE("health judge: a node's own word does not make it stuck", "[health]") {
  JudgedCluster test(5);
  for (auto& [author, report] : test.reports) report.stuck_nodes = {node(3)};
  test.delay_node(3, 100);
  for (const NodeNumber other : {node(1), node(2)}) {
    test.reports[other].links[2].round_trip_us = kStuckUs;
  }
  CHECK(test.after(3) == ".....");
}

TEST_CASE("health judge: the limit is halved for a node that lags alone", "[health]") {
  fails_with("health: short stalls are tolerated");
  JudgedCluster test(3);
  test.delay_node(3, 30);
  CHECK(test.after(6) == "...");
  for (auto& [author, report] : test.reports) report.is_lagging = true;
  CHECK(test.after(6) == "...");
  test.reports[node(1)].is_lagging = test.reports[node(2)].is_lagging = false;
  CHECK(test.after(5) == "..s");
}

TEST_CASE("health judge: a sick node is shunned as leader, but only for a while", "[health]") {
  fails_with("health: a starved leader is not shunned");
  JudgedCluster test(3);
  for (const NodeNumber other : {node(1), node(2)}) {
    test.reports[other].links[2].round_trip_us = kUnreachableUs;
  }
  test.run(4);
  CHECK_FALSE(test.judge.ignores_as_leader(node(3)));
  test.run(2);
  CHECK(test.judge.ignores_as_leader(node(3)));
  CHECK_FALSE(test.judge.ignores_as_leader(node(1)));
  test.run(3);
  CHECK_FALSE(test.judge.ignores_as_leader(node(3)));
}

TEST_CASE("health judge: a leader is not shunned once its links work again", "[health]") {
  JudgedCluster test(3);
  test.delay_node(3, kUnreachableUs / 1000);
  test.run(5);
  REQUIRE(test.judge.ignores_as_leader(node(3)));
  test.delay_node(3, 0);
  test.run(1);
  CHECK_FALSE(test.judge.ignores_as_leader(node(3)));
}

TEST_CASE("health judge: a disk is slow only if others are faster and clients wait", "[health]") {
  fails_with("health: a slow disk is ignored");
  JudgedCluster test(3);
  for (auto& [author, report] : test.reports) report.sync_us = 100'000;
  test.reports[node(3)].awaits_syncs = true;
  CHECK(test.after(6) == "...");
  test.reports[node(1)].sync_us = test.reports[node(2)].sync_us = 2'000;
  test.reports[node(3)].awaits_syncs = false;
  CHECK(test.after(6) == "...");
  CHECK_FALSE(test.judge.slowness_of(node(3)));
  test.reports[node(3)].awaits_syncs = true;
  CHECK(test.after(6) == "..s");
  const auto slowness = test.judge.slowness_of(node(3)).value_or(HealthJudge::Slowness{});
  CHECK(slowness.is_disk);
  CHECK(slowness.latency_us == 100'000);
  CHECK(slowness.usual_us == 2'000);
}

TEST_CASE("health judge: only a minority is degraded, and a sick node comes first", "[health]") {
  fails_with("health: a majority is degraded");
  JudgedCluster test(3);
  for (int i = 0; i < 2; ++i) {
    test.freeze(3);
    test.freeze(2);
  }
  CHECK(test.marks() == "..f");
  test.delay_node(1, 100);
  CHECK(test.after(5) == "s..");
}

TEST_CASE("health judge: the relay is the fastest node that reaches both ends", "[health]") {
  JudgedCluster test(5);
  test.reports[node(3)].links[1].is_unresponsive = true;
  test.delay_link(1, 4, 30);
  CHECK(choose_relay(test.reports, node(1), node(2)) == node(5));
  test.reports[node(1)].links[4].is_unresponsive = true;
  CHECK(choose_relay(test.reports, node(1), node(2)) == node(4));
  test.reports.erase(node(4));
  CHECK(choose_relay(test.reports, node(1), node(2)) == topology::kNoNode);
}

TEST_CASE("link meter: unanswered probes make a link silent, slow and then stalled", "[health]") {
  LinkMeter meter;
  uint64_t now_us = 0;
  const auto probe = [&](size_t count, bool is_answered) {
    for (size_t i = 0; i < count; ++i, now_us += 250'000) {
      meter.on_probe(now_us);
      if (is_answered) meter.on_echo(now_us, now_us + 300);
    }
    return meter.report(node(2), now_us);
  };
  CHECK(probe(12, true).round_trip_us == 300);
  CHECK_FALSE(probe(2, false).is_unresponsive);
  CHECK(probe(1, false).is_unresponsive);
  CHECK(probe(0, false).round_trip_us == 300);
  CHECK(probe(1, false).round_trip_us == kStuckUs);
  meter.on_progress();
  CHECK(probe(0, false).round_trip_us == 250'000);
  CHECK(probe(6, false).round_trip_us == kStuckUs);
  meter.on_progress();
  CHECK(probe(0, false).round_trip_us == kUnreachableUs);
  CHECK_FALSE(probe(1, true).is_unresponsive);
  CHECK(probe(8, true).round_trip_us == 300);
}

TEST_CASE("load meter: a long command is reported for longer than its slow probes", "[health]") {
  LoadMeter meter;
  uint64_t now_us = 0;
  const auto sample = [&](size_t count, bool is_blocked) {
    for (size_t i = 0; i < count; ++i, now_us += 250'000) {
      meter.add({.now_us = now_us,
                 .cpu_us = now_us / 4,
                 .late_us = is_blocked ? 9'000U : 0U,
                 .is_in_command = is_blocked});
    }
    return meter.report();
  };
  CHECK_FALSE(sample(2, true).is_busy);
  CHECK(sample(1, true).is_lagging);
  const HealthReport later = sample(kHealthWindow, false);
  CHECK(later.is_busy);
  CHECK_FALSE(later.is_lagging);
  CHECK(later.cpu_permille == 250);
  CHECK_FALSE(sample(kHealthWindow, false).is_busy);
}

}  // namespace quoris::control
