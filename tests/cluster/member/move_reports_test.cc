#include "cluster/member/move_reports.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <map>

#include "cluster/member/contract/timing.h"
#include "tests/cluster/control/control_world.h"
#include "tests/cluster/topology/test_cluster.h"

namespace quoris::member {
namespace {

using topology::MemberState;
using topology::testing::node;
using topology::testing::TestCluster;

// A fourth node has joined three, and partitions move to it.
struct Scene {
  Scene() : cluster(64) {
    for (int i = 0; i < 2; ++i) static_cast<void>(cluster.join());
    static_cast<void>(cluster.settle());
    static_cast<void>(cluster.join());
    for (const topology::MapChange& change : topology::changes_of(make_plan(cluster.map))) {
      cluster.must(change);
    }
    for (size_t i = 0; i < cluster.map.partitions.size(); ++i) {
      if (cluster.map.partitions[i].is_moving()) moving.push_back(static_cast<PartitionIndex>(i));
    }
    REQUIRE(moving.size() > 10);
  }

  [[nodiscard]] const topology::Partition& entry(PartitionIndex partition) const {
    return *cluster.map.find(partition);
  }

  void report(PartitionIndex partition) { reports.add(partition, entry(partition).epoch); }

  TestCluster cluster;
  std::vector<PartitionIndex> moving;
  MoveReports reports;
  uint64_t now_us = 1'000'000;
};

}  // namespace

TEST_CASE("move reports: those of one turn are one proposal, and the primaries stay", "[member]") {
  Scene scene;
  CHECK_FALSE(scene.reports.has_new());
  for (const PartitionIndex partition : scene.moving) scene.report(partition);
  CHECK(scene.reports.has_new());
  const auto switches = scene.reports.take_due(scene.cluster.map, scene.now_us);
  REQUIRE(switches);
  REQUIRE(switches->steps.size() == scene.moving.size());
  for (const topology::PrimaryStep& step : switches->steps) {
    const topology::Partition& entry = scene.entry(step.partition);
    const NodeNumber present = entry.primary.node;
    if (topology::contains(entry.future, present)) CHECK(step.primary == present);
  }
  scene.cluster.must(*switches);
  scene.reports.on_answer();
  CHECK_FALSE(scene.reports.has_new());
  scene.now_us += 10 * member::timing().move_report_retry_us;
  CHECK_FALSE(scene.reports.take_due(scene.cluster.map, scene.now_us));
}

TEST_CASE("move reports: partitions that lose their primary together are spread evenly",
          "[member]") {
  TestCluster cluster(64);
  for (int i = 0; i < 3; ++i) static_cast<void>(cluster.join());
  static_cast<void>(cluster.settle());
  cluster.depart(node(2));
  for (const topology::MapChange& change : topology::changes_of(make_plan(cluster.map))) {
    cluster.must(change);
  }
  MoveReports reports;
  for (size_t i = 0; i < cluster.map.partitions.size(); ++i) {
    const topology::Partition& entry = cluster.map.partitions[i];
    if (entry.is_moving()) reports.add(static_cast<PartitionIndex>(i), entry.epoch);
  }
  const auto switches = reports.take_due(cluster.map, 1);
  REQUIRE(switches);
  cluster.must(*switches);
  std::map<NodeNumber, size_t> primacies;
  for (const topology::Partition& entry : cluster.map.partitions) ++primacies[entry.primary.node];
  CHECK(primacies.size() == 3);
  for (const auto& [number, count] : primacies) CHECK(count <= 64 / 3 + 3);
}

TEST_CASE("move reports: what comes while a proposal is under way is in the next one", "[member]") {
  Scene scene;
  scene.report(scene.moving[0]);
  REQUIRE(scene.reports.take_due(scene.cluster.map, scene.now_us));
  scene.report(scene.moving[1]);
  scene.report(scene.moving[2]);
  CHECK_FALSE(scene.reports.has_new());
  CHECK_FALSE(scene.reports.take_due(scene.cluster.map, scene.now_us));
  scene.reports.on_answer();
  CHECK(scene.reports.has_new());
  const auto next = scene.reports.take_due(scene.cluster.map, scene.now_us);
  REQUIRE(next);
  CHECK(next->steps.size() == 2);
}

TEST_CASE("move reports: one is repeated, not at once, until the partition's epoch is newer",
          "[member]") {
  Scene scene;
  const PartitionIndex partition = scene.moving[0];
  scene.report(partition);
  const auto first = scene.reports.take_due(scene.cluster.map, scene.now_us);
  REQUIRE(first);
  // Whom it named has gone down before it was applied.
  scene.reports.on_answer();
  scene.cluster.set_state(first->steps[0].primary, MemberState::down);
  CHECK_FALSE(scene.reports.has_new());
  CHECK_FALSE(scene.reports.take_due(scene.cluster.map, scene.now_us));
  scene.now_us += member::timing().move_report_retry_us;
  const auto second = scene.reports.take_due(scene.cluster.map, scene.now_us);
  REQUIRE(second);
  CHECK(second->steps[0].primary != first->steps[0].primary);
  scene.reports.on_answer();
  // Another epoch begins: its primary reports anew, or doesn't.
  scene.cluster.fail_over();
  scene.now_us += member::timing().move_report_retry_us;
  CHECK_FALSE(scene.reports.take_due(scene.cluster.map, scene.now_us));
}

TEST_CASE("move reports: those that can wait are gathered, and go with one that can't",
          "[member]") {
  Scene scene;
  const auto report = [&scene](size_t which, bool can_wait) {
    const PartitionIndex partition = scene.moving[which];
    scene.reports.add(partition, scene.entry(partition).epoch, can_wait);
  };
  const auto taken = [&scene] {
    const auto switches = scene.reports.take_due(scene.cluster.map, scene.now_us);
    if (switches) scene.reports.on_answer();
    return switches ? switches->steps.size() : 0;
  };
  report(0, true);
  CHECK_FALSE(scene.reports.has_new());
  CHECK(taken() == 1);
  report(1, true);
  report(2, true);
  CHECK(taken() == 0);
  report(3, false);
  CHECK(scene.reports.has_new());
  CHECK(taken() == 3);
  report(4, true);
  scene.now_us += member::timing().move_report_batching_us;
  CHECK(taken() == 5);  // with all that were not carried out yet
}

TEST_CASE("move reports: one waits while nobody can be primary", "[member]") {
  Scene scene;
  const PartitionIndex partition = scene.moving[0];
  scene.report(partition);
  const std::vector<NodeNumber> future = scene.entry(partition).future;
  for (const NodeNumber number : future) scene.cluster.set_state(number, MemberState::stale);
  CHECK_FALSE(scene.reports.take_due(scene.cluster.map, scene.now_us));
  CHECK_FALSE(scene.reports.has_new());
  scene.cluster.set_state(future[1], MemberState::up);
  scene.now_us += member::timing().move_report_retry_us;
  const auto switches = scene.reports.take_due(scene.cluster.map, scene.now_us);
  REQUIRE(switches);
  CHECK(switches->steps[0].primary == future[1]);
}

TEST_CASE("move reports: a breath proposes nothing, the turn behind it everything", "[member]") {
  control::testing::ControlWorld world(2);
  world.node(0).config.shares_data = true;
  world.node(0).config.partitions = 64;
  world.start_all();
  // Nobody reports by himself: there is no data path.
  const topology::ClusterMap& map = world.control(0).map();
  const auto are_all_moving = [&map] {
    return std::ranges::all_of(map.partitions, &topology::Partition::is_moving);
  };
  world.until([&] { return world.is_settled() && are_all_moving(); }, 5'000, "all moves begin");
  Member& member = world.node(0).member();
  const uint64_t proposals = world.control(0).figures().proposals;

  member.begin_breath();
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    member.report_move(static_cast<PartitionIndex>(i), map.partitions[i].epoch);
  }
  CHECK_FALSE(member.wants_turn());
  world.advance_ms(500);
  CHECK(are_all_moving());
  CHECK(world.control(0).figures().proposals == proposals);

  member.end_breath();
  world.until([&] { return std::ranges::none_of(map.partitions, &topology::Partition::is_moving); },
              500, "all moves end");
  CHECK(world.control(0).figures().proposals == proposals + 1);
}

}  // namespace quoris::member
