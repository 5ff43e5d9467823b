#include "cluster/topology/closed_members.h"
#include "cluster/topology/cluster_views.h"
#include "cluster/topology/group_fit.h"
#include "cluster/topology/key_groups.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"
#include "tests/cluster/control/healing_cluster.h"
#include "tests/fails_with.h"

namespace quoris::control::healer_test {

constexpr uint64_t kMb = 1'000'000;
constexpr topology::DataSize kStored{.memory = kMb, .unevictable = kMb, .snapshot = kMb};
constexpr topology::DataSize kCached{.memory = kMb};

void fill_nodes(Healing& cluster, const topology::DataSize& each, uint64_t limit) {
  cluster.sizes.assign(cluster.map.partitions.size(), each);
  for (uint16_t number = 1; number <= 6; ++number) {
    cluster.rooms[number] = {.memory_limit = limit, .evicts = each.unevictable == 0};
  }
}

TEST_CASE("move guard: a large partition counts with its own size", "[control]") {
  fails_with("healing: all partitions count as average");
  Healing cluster("aaaa", 16);
  fill_nodes(cluster, kStored, 200 * kMb);
  const auto large =
      std::ranges::find(cluster.map.partitions, nodes({1, 2, 3}), &topology::Partition::replicas);
  cluster.sizes.at(static_cast<size_t>(large - cluster.map.partitions.begin())).memory = 75 * kMb;
  cluster.rooms[4].memory_limit = 99 * kMb;
  cluster.kill(3);
  cluster.run(35);
  CHECK_FALSE(cluster.vacated(3));
  CHECK(cluster.obstacle() == "replacing node3: node4 lacks 1000000 bytes of memory");
  cluster.rooms[4].memory_limit += kMb;
  cluster.run(5);
  CHECK_FALSE(cluster.holds(3));
}

TEST_CASE("move guard: a spare that is too small is passed over", "[control]") {
  fails_with("healing: a cache may evict any amount");
  fails_with("healing: disk space is not predicted");
  Healing cluster("aaaa");
  SECTION("memory") {
    fill_nodes(cluster, kCached, kMb);
    cluster.rooms[4].memory_limit = kMb / 2;
  }
  SECTION("disk") {
    fill_nodes(cluster, kStored, 2 * kMb);
    cluster.rooms[4].disk_limit = 2 * kMb;
  }
  cluster.kill(3);
  cluster.run(35);
  CHECK_THAT(cluster.obstacle(), Contains("node4 lacks"));
  cluster.add();
  cluster.run(5);
  CHECK(cluster.map.partitions[0].replicas == nodes({1, 2, 5}));
  CHECK(cluster.obstacle().empty());
  CHECK_FALSE(is_closed(cluster.map, node(4)));
}

TEST_CASE("move guard: a small move counts at a small node", "[control]") {
  Healing cluster("aaaa", 16);
  fill_nodes(cluster, {.memory = 10'000, .unevictable = 10'000}, 125'000);
  cluster.kill(3);
  cluster.run(35);
  CHECK(cluster.holds(3));
  CHECK_THAT(cluster.obstacle(), Contains("bytes of memory"));
}

TEST_CASE("move guard: a report tells a few similar replicas apart", "[control]") {
  topology::RoomReport report;
  report.set_sizes({{.partition = PartitionIndex{0}, .size = {.memory = 100 * kMb}},
                    {.partition = PartitionIndex{1}, .size = {.memory = 104 * kMb}}});
  CHECK(report.size_of(PartitionIndex{0}).memory == 100 * kMb);
  CHECK(report.size_of(PartitionIndex{1}).memory == 104 * kMb);
}

TEST_CASE("move guard: a move leaves a receiver whose disk fills up", "[control]") {
  fails_with("healing: a move stays with a closed receiver");
  Healing cluster("aaaaa");
  fill_nodes(cluster, kStored, 2 * kMb);
  cluster.do_moves_end = false;
  cluster.kill(3);
  cluster.run(35);
  const uint16_t first = cluster.holds(4) ? 4 : 5;
  cluster.views[first].has_unusable_disk = true;
  cluster.run(3);
  CHECK_FALSE(cluster.holds(first));
  CHECK(cluster.count_moving() == 1);
}

TEST_CASE("move guard: an equal node replaces a full one", "[control]") {
  fails_with("healing: a full member can't be replaced");
  fails_with("healing: balancing precedes a replacement");
  const bool is_sharded = GENERATE(false, true);
  Healing cluster(is_sharded ? "aaaa" : "aaa", is_sharded ? 16 : 1);
  fill_nodes(cluster, kStored, is_sharded ? 13 * kMb : kMb - 1);
  cluster.kill(3);
  cluster.run(1);
  cluster.add();
  const uint16_t added = is_sharded ? 5 : 4;
  cluster.run(5);
  CHECK_FALSE(cluster.holds(added));
  cluster.run(10);
  CHECK_FALSE(cluster.holds(3));
  CHECK_FALSE(cluster.waits(added));
  CHECK(cluster.obstacle().empty());
}

TEST_CASE("move guard: balancing also awaits the replacement of a stopped member", "[control]") {
  fails_with("healing: balancing follows a clean stop at once");
  Healing cluster("aaaa", 16);
  cluster.views[3].flags |= Notes::kLeaving;
  cluster.run(1);
  REQUIRE(cluster.member(3).state == MemberState::down);
  cluster.add();
  cluster.run(2);
  CHECK_FALSE(cluster.holds(5));
  cluster.kill(3);
  cluster.run(15);
  CHECK_FALSE(cluster.holds(3));
  CHECK_FALSE(cluster.waits(5));
}

TEST_CASE("move guard: a replacement whose share doesn't fit takes the dead member's replicas",
          "[control]") {
  fails_with("healing: balancing takes the room of a replacement");
  Healing cluster("aaaa", 16);
  fill_nodes(cluster, kStored, 13 * kMb);
  const auto held = holdings(cluster.map).at(2).replica;
  cluster.kill(3);
  cluster.run(1);
  cluster.add();
  cluster.must(topology::change_to(
      {.kind = topology::PlacementSetting::Kind::weight, .node = node(5), .value = "4"}));
  cluster.do_moves_end = false;
  cluster.run(15);
  const LogIndex version = cluster.map.version;
  cluster.run(5);
  CHECK(cluster.map.version == version);
  cluster.do_moves_end = true;
  cluster.run(10);
  CHECK_FALSE(cluster.holds(3));
  CHECK(holdings(cluster.map).back().replica == held);
  CHECK_FALSE(cluster.waits(5));
  CHECK_FALSE(has_deferral_mark(cluster.map));
  CHECK(cluster.obstacle().empty());
}

TEST_CASE("move guard: a member leaves a full cluster only if the others can evict", "[control]") {
  const bool is_cache = GENERATE(false, true);
  Healing cluster("aaaa", 16);
  fill_nodes(cluster, is_cache ? kCached : kStored, 12 * kMb);
  cluster.must(topology::SetDeparting{
      .member = {.number = node(4), .boot = BootNumber{1}, .version = cluster.map.version}});
  cluster.run(5);
  CHECK(cluster.holds(4) != is_cache);
  CHECK(cluster.obstacle().empty() == is_cache);
  const LogIndex version = cluster.map.version;
  cluster.policy.reset();
  cluster.run(5);
  CHECK(cluster.map.version == version);
  fill_nodes(cluster, kStored, 18 * kMb);
  cluster.run(5);
  CHECK_FALSE(cluster.lists(4));
}

TEST_CASE("move guard: nearly full nodes take their replicas back after a surge", "[control]") {
  fails_with("healing: a surge counts as shrinking");
  const bool is_recent = GENERATE(false, true);
  Healing cluster("aaa", 16);
  fill_nodes(cluster, kStored, 17 * kMb);
  cluster.add();
  cluster.run(5);
  REQUIRE(cluster.holds(4));
  cluster.rooms[4].has_joined_recently = is_recent;
  cluster.kill(3);
  cluster.run(40);
  CHECK(cluster.holds(3) != is_recent);
  CHECK(cluster.obstacle().empty() == is_recent);
}

TEST_CASE("move guard: a newcomer that is too small stays empty and waits", "[control]") {
  Healing cluster("aaa", 16);
  fill_nodes(cluster, kCached, 16 * kMb);
  cluster.rooms[4].memory_limit = 4 * kMb;
  cluster.add();
  cluster.run(5);
  CHECK_FALSE(cluster.holds(4));
  CHECK(cluster.waits(4));
  CHECK_THAT(cluster.obstacle(), Contains("node4 lacks"));
}

TEST_CASE("move guard: a partition regains its majority even without room", "[control]") {
  fails_with("healing: a partition without a majority waits for room");
  Healing cluster("aaaaa");
  fill_nodes(cluster, kStored, kMb / 2);
  cluster.rooms[1].memory_limit = 2 * kMb;
  for (const NodeNumber lost : nodes({2, 3})) {
    cluster.kill(raw(lost));
    cluster.run(1);
    cluster.must(topology::SetDeparting{
        .member = {.number = lost, .boot = BootNumber{1}, .version = cluster.map.version}});
  }
  cluster.run(5);
  CHECK(cluster.map.partitions[0].replicas == nodes({1, 4, 5}));
}

TEST_CASE("move guard: a partition whose replicas are all down doesn't count as empty",
          "[control]") {
  fails_with("healing: a partition of unknown size moves");
  Healing cluster("aaaaaaa", 16);
  fill_nodes(cluster, kStored, 50 * kMb);
  const auto is_elsewhere = [](const topology::Partition& one) {
    return !topology::contains(one.replicas, node(1));
  };
  const auto found = std::ranges::find_if(cluster.map.partitions, is_elsewhere);
  const auto index = static_cast<size_t>(found - cluster.map.partitions.begin());
  const std::vector<NodeNumber> replicas = found->replicas;
  cluster.do_moves_end = false;
  for (const NodeNumber lost : replicas) cluster.kill(raw(lost));
  cluster.run(1);
  cluster.must(topology::SetDeparting{
      .member = {.number = replicas[0], .boot = BootNumber{1}, .version = cluster.map.version}});
  cluster.run(5);
  CHECK_FALSE(cluster.map.partitions[index].is_moving());
}

TEST_CASE("move guard: other moves pass a partition whose replicas are all down", "[control]") {
  fails_with("healing: a partition of unknown size holds up other moves");
  Healing cluster("aaaaaaa", 16);
  cluster.set(topology::kMoveRateSetting, "1");
  const auto is_elsewhere = [](const topology::Partition& one) {
    return !topology::contains(one.replicas, node(1));
  };
  const std::vector<NodeNumber> lost =
      std::ranges::find_if(cluster.map.partitions, is_elsewhere)->replicas;
  for (const NodeNumber one : lost) cluster.kill(raw(one));
  cluster.run(1);
  cluster.must(topology::SetDeparting{
      .member = {.number = lost[0], .boot = BootNumber{1}, .version = cluster.map.version}});
  const auto waits = [&lost](const topology::Partition& one) {
    return topology::contains(one.settled(), lost[0]) && one.replicas != lost;
  };
  cluster.run(1);
  const auto waiting = std::ranges::count_if(cluster.map.partitions, waits);
  CHECK(waiting > 0);
  cluster.run(20);
  CHECK(std::ranges::count_if(cluster.map.partitions, waits) == 0);
}

TEST_CASE("move guard: a split waits for memory, and outlasts a death", "[control]") {
  fails_with("split: it begins without memory");
  fails_with("split: a death cancels it for good");
  Healing cluster("aaa");
  for (const auto& [name, value] : topology::growable_settings(16))
    cluster.map.put_setting(name, value);
  cluster.map.put_setting(topology::kAutoSplitSetting, "yes");
  fill_nodes(cluster, kStored, 2 * kMb);
  cluster.rooms[2].split_shortage = 500;
  cluster.add();
  cluster.run(3);
  CHECK_FALSE(is_splitting(cluster.map));
  CHECK(cluster.obstacle() == "for the split, node2 lacks 500 bytes of memory");
  cluster.rooms[2].split_shortage = 0;
  cluster.run(1);
  REQUIRE(is_splitting(cluster.map));
  cluster.kill(3);
  cluster.run(15);
  REQUIRE(cluster.vacated(3));
  cluster.start(3);
  cluster.run(3);
  CHECK(is_splitting(cluster.map));
}

TEST_CASE("move guard: a split waits until each key group is known to fit every node",
          "[control]") {
  fails_with("split: a key group may overfill a node");
  Healing cluster("aaa");
  for (const auto& [name, value] : topology::growable_settings(16))
    cluster.map.put_setting(name, value);
  cluster.map.put_setting(topology::kAutoSplitSetting, "yes");
  cluster.map.put_setting(std::string(topology::kKeyGroupsSetting), "bull:*:");
  fill_nodes(cluster, kStored, 2 * kMb);
  cluster.rooms[4].memory_limit = kMb / 2;
  const auto report = [&cluster](uint64_t rules, uint64_t bytes) {
    for (auto& [number, room] : cluster.rooms) room.largest_group = {{rules, bytes}};
    cluster.run(3);
  };
  const uint64_t rules = topology::group_rules_digest(cluster.map);
  cluster.add();
  report(rules + 1, 0);
  CHECK_FALSE(is_splitting(cluster.map));
  CHECK(cluster.obstacle().empty());
  report(rules, 450'001);
  REQUIRE_FALSE(is_splitting(cluster.map));
  CHECK(cluster.obstacle() ==
        "for the split, a key group of 450001 bytes would overfill node4, which has room for "
        "450000; CLUSTER PLAN SPLIT names the group");
  SECTION("the group shrinks") { report(rules, 450'000); }
  SECTION("the keys can be evicted") {
    cluster.sizes.assign(1, kCached);
    cluster.run(3);
  }
  CHECK(is_splitting(cluster.map));
}

}  // namespace quoris::control::healer_test
