#include "cluster/topology/operator_settings.h"

#include <algorithm>
#include <catch2/catch.hpp>

#include "cluster/topology/cluster_views.h"
#include "cluster/topology/move_progress.h"
#include "tests/cluster/topology/test_cluster.h"

namespace quoris::topology {
namespace {

using testing::node;
using testing::TestCluster;

constexpr uint64_t kSecond = 1'000'000;

TestCluster cluster_of(uint16_t members, uint8_t factor = 3) {
  TestCluster cluster(64, factor);
  while (cluster.map.members.size() < members) cluster.join();
  cluster.settle();
  return cluster;
}

// As CONFIG SET does it.
void wish(TestCluster& cluster, const PlacementSetting& wished) {
  if (const auto note = note_before(cluster.map, wished)) cluster.must(*note);
  cluster.must(change_to(wished));
}

// As CLUSTER CANCEL does it.
void cancel(TestCluster& cluster) {
  for (const NodeNumber number : going_members(cluster.map)) {
    cluster.must(SetDeparting{.member = cluster.seen(number), .departs = false});
  }
  for (const PlacementSetting& before : previous_placement(cluster.map))
    cluster.must(change_to(before));
  const CancelMoves moves = cancel_all_moves(cluster.map);
  if (!moves.steps.empty()) cluster.must(moves);
}

void forget(TestCluster& cluster) {
  for (const MapChange& change : obsolete_placement_settings(cluster.map)) cluster.must(change);
}

uint32_t copies_of(const ClusterMap& map, uint16_t number) {
  return holdings(map)[number - 1U].replica;
}

}  // namespace

TEST_CASE("wishes: a node of more weight gets more, and gives it back when that is cancelled",
          "[topology]") {
  TestCluster cluster = cluster_of(4, 2);
  const uint32_t before = copies_of(cluster.map, 4);
  wish(cluster, {.kind = PlacementSetting::Kind::weight, .node = node(4), .value = "3"});
  CHECK(weight_of(cluster.map, *cluster.map.find(node(4))) == 3);
  cluster.settle_with_data(8);
  CHECK(copies_of(cluster.map, 4) > before * 3 / 2);
  cancel(cluster);
  CHECK(weight_of(cluster.map, *cluster.map.find(node(4))) == 1);
  cluster.settle_with_data(8);
  CHECK(copies_of(cluster.map, 4) <= 36);  // its share is 32
  CHECK(previous_placement(cluster.map).empty());
}

TEST_CASE("wishes: another rack counts where copies are placed", "[topology]") {
  TestCluster cluster = cluster_of(4, 2);
  for (const NodeNumber number : testing::nodes({3, 4})) {
    wish(cluster, {.kind = PlacementSetting::Kind::rack, .node = number, .value = "r2"});
  }
  cluster.settle_with_data(64);
  for (const Partition& partition : cluster.map.partitions) {
    CHECK(contains(partition.replicas, node(3)) != contains(partition.replicas, node(4)));
  }
}

TEST_CASE("wishes: what is cancelled is all since the cluster was settled last", "[topology]") {
  TestCluster cluster = cluster_of(5);
  const auto factor = [](std::string value) {
    return PlacementSetting{
        .kind = PlacementSetting::Kind::replication_factor, .node = {}, .value = std::move(value)};
  };
  wish(cluster, factor("4"));
  wish(cluster, factor("5"));
  for (const MapChange& change : changes_of(make_plan(cluster.map, 4))) cluster.must(change);
  REQUIRE(cluster.count_moving() > 0);
  cancel(cluster);
  CHECK(cluster.map.replication_wanted == 3);
  CHECK(make_plan(cluster.map).is_settled());
  // The note that is left says what is so, and serves the next wish.
  wish(cluster, factor("2"));
  CHECK(previous_placement(cluster.map).front().value == "3");
  cluster.settle_with_data(64);
  forget(cluster);
  CHECK(previous_placement(cluster.map).empty());
  CHECK(obsolete_placement_settings(cluster.map).empty());
}

TEST_CASE("wishes: a note without its wish, as its author may die in between, means nothing",
          "[topology]") {
  TestCluster cluster = cluster_of(3);
  const PlacementSetting weight{
      .kind = PlacementSetting::Kind::weight, .node = node(2), .value = "4"};
  cluster.must(*note_before(cluster.map, weight));
  CHECK(previous_placement(cluster.map).empty());
  CHECK_FALSE(note_before(cluster.map, weight));
  cluster.must(change_to(weight));
  REQUIRE(previous_placement(cluster.map).size() == 1);
  CHECK(previous_placement(cluster.map)[0].value == "1");
}

TEST_CASE("wishes: nothing is kept of members that have gone", "[topology]") {
  TestCluster cluster = cluster_of(4);
  wish(cluster, {.kind = PlacementSetting::Kind::weight, .node = node(4), .value = "2"});
  cluster.depart(node(4));
  CHECK(going_members(cluster.map) == testing::nodes({4}));
  cluster.settle();
  REQUIRE(cluster.map.members.size() == 3);
  CHECK(previous_placement(cluster.map).empty());
  forget(cluster);
  CHECK(cluster.map.settings.empty());
}

TEST_CASE("wishes: a value that makes no sense counts as none", "[topology]") {
  TestCluster cluster = cluster_of(2);
  const std::string value = GENERATE("", "0", "17", "two", "-1");
  cluster.must(SetSetting{.name = "weight-of-2", .value = value});
  cluster.must(SetSetting{.name = "moves-per-second", .value = value});
  cluster.must(SetSetting{.name = "before-weight-of-x", .value = value});
  cluster.must(SetSetting{.name = "before-", .value = value});
  CHECK(weight_of(cluster.map, *cluster.map.find(node(2))) == 1);
  CHECK(moves_per_second(cluster.map) == (value == "17" ? 17U : 0U));
  CHECK(previous_placement(cluster.map).empty());
}

TEST_CASE("wishes: a pause takes back what moves, and lets nodes go that hold nothing",
          "[topology]") {
  TestCluster cluster = cluster_of(4);
  cluster.depart(node(2));
  for (const MapChange& change : changes_of(make_plan(cluster.map, 8))) cluster.must(change);
  REQUIRE(cluster.count_moving() > 0);
  const size_t copies = copies_of(cluster.map, 2);
  cluster.must(pause_moves(true));
  CHECK(are_moves_paused(cluster.map));
  for (const MapChange& change : changes_of(make_pause(cluster.map))) cluster.must(change);
  CHECK(cluster.count_moving() == 0);
  CHECK(copies_of(cluster.map, 2) == copies);
  CHECK(changes_of(make_pause(cluster.map)).empty());
  cluster.settle();
  CHECK(changes_of(make_pause(cluster.map)).empty());
  cluster.must(pause_moves(false));
  CHECK_FALSE(are_moves_paused(cluster.map));
}

TEST_CASE("move progress: copies that have come, that are left, and how long they take",
          "[topology]") {
  constexpr uint64_t kKeys = 20'000;  // of each copy
  TestCluster cluster = cluster_of(3);
  MoveProgress progress;
  uint64_t now_us = 5 * kSecond;
  progress.on_map(cluster.map, now_us, kKeys);
  const auto figures = [&] { return progress.figures(cluster.map, make_plan(cluster.map), kKeys); };
  CHECK(figures().is_over());
  const NodeNumber fourth = cluster.join();
  const size_t all = figures().left;
  CHECK(all >= 43);  // of 48
  CHECK(figures().members[3].left == all);
  CHECK(figures().seconds_left ==
        (all * kKeys + MoveProgress::kKeysPerSecond - 1) / MoveProgress::kKeysPerSecond);
  // Some copies in twenty seconds.
  for (const MapChange& change : changes_of(make_plan(cluster.map, 8))) cluster.must(change);
  const size_t begun = cluster.count_moving();
  progress.on_map(cluster.map, now_us, kKeys);
  now_us += 20 * kSecond;  // which is no pause between two rounds
  cluster.end_moves();
  progress.on_map(cluster.map, now_us, kKeys);
  CHECK(figures().done == begun);
  CHECK(figures().left == all - begun);
  CHECK(figures().members[3].done == begun);
  CHECK(figures().seconds_left == ((all - begun) * 20 + begun - 1) / begun);
  // One that is to go gives away.
  cluster.depart(fourth);
  CHECK(figures().members[3].left == begun);
  // What is only supposed has no past.
  CHECK(progress.forecast(cluster.map, make_plan(cluster.map), kKeys).done == 0);
  cluster.must(SetSetting{.name = "moves-per-second", .value = "1"});
  cluster.must(SetDeparting{.member = cluster.seen(fourth), .departs = false});
  CHECK(figures().seconds_left >= figures().left);
}

}  // namespace quoris::topology
