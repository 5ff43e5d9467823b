#include "cluster/topology/degraded.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"
#include "tests/cluster/control/healing_cluster.h"
#include "tests/fails_with.h"

namespace quoris::control::healer_test {

TEST_CASE("healer: a dead member is vacated, stays listed, and is forgotten", "[control]") {
  fails_with("healing: a vacated member is dropped at once");
  fails_with("healing: a vacated member is given up");
  Healing cluster("aaaa", GENERATE(as<uint16_t>(), 1, 16));
  cluster.kill(3);
  cluster.run(29);
  CHECK(cluster.holds(3));
  cluster.run(55);
  CHECK(cluster.vacated(3));
  CHECK_FALSE(is_given_up(cluster.map, cluster.member(3)));
  CHECK_FALSE(cluster.holds(3));
  CHECK(cluster.configuration.voters == nodes({1, 2, 4}));
  CHECK(going_members(cluster.map).empty());
  SECTION("it stays away") {
    cluster.run(10);
    CHECK_FALSE(cluster.lists(3));
    CHECK(was_forgotten(cluster.map, node(3), BootNumber{2}));
  }
  SECTION("an operator removes it") {
    cluster.must(mark_removed(cluster.map, node(3)).value());
    cluster.run(1);
    CHECK_FALSE(cluster.lists(3));
    CHECK_FALSE(was_forgotten(cluster.map, node(3), BootNumber{2}));
  }
  SECTION("it returns") {
    cluster.start(3);
    cluster.run(10);
    CHECK(cluster.member(3).state == MemberState::up);
    CHECK(cluster.holds(3) == (cluster.map.partitions.size() > 1));
  }
}

TEST_CASE("healer: nobody is vacated without enough members, or while paused", "[control]") {
  fails_with("healing: too few members remain");
  Healing cluster("aaa");
  cluster.kill(3);
  cluster.run(40);
  CHECK(cluster.obstacle() == "replacing node3: only 2 healthy members remain for 3 replicas");
  cluster.must(topology::pause_moves(true));
  cluster.add();
  cluster.run(5);
  CHECK_THAT(cluster.obstacle(), Contains("paused"));
  CHECK_FALSE(cluster.vacated(3));
  cluster.must(topology::pause_moves(false));
  cluster.run(5);
  CHECK_FALSE(cluster.holds(3));
  CHECK(cluster.obstacle().empty());
}

TEST_CASE("healer: a lost majority is neither vacated nor a time to forget", "[control]") {
  fails_with("healing: a majority is vacated");
  fails_with("healing: a member is forgotten in an outage");
  Healing cluster("aaaaaa");
  cluster.kill(6);
  cluster.run(35);
  cluster.kill(2);
  cluster.kill(3);
  cluster.run(70);
  CHECK_THAT(cluster.obstacle(), Contains("may lose acknowledged writes"));
  CHECK_FALSE(cluster.vacated(2));
  CHECK(cluster.vacated(6));
  cluster.start(2);
  cluster.run(5);
  CHECK_FALSE(cluster.holds(3));
  CHECK_FALSE(cluster.lists(6));
}

TEST_CASE("healer: without reports, gossip tells whether a receiver has room", "[control]") {
  fails_with("healing: the receivers' room is ignored");
  Healing cluster("aaaa");
  cluster.views[4].load->maxmemory = 900'000;
  cluster.kill(3);
  cluster.run(35);
  CHECK_THAT(cluster.obstacle(), Contains("node4 lacks 100000 bytes of memory"));
  CHECK_FALSE(cluster.vacated(3));
  SECTION("more memory") { cluster.views[4].load->maxmemory = 1'000'000; }
  SECTION("a cache") {
    for (auto& [number, view] : cluster.views) view.flags |= Notes::kEvicts;
  }
  SECTION("as much as a member that has the data") { cluster.views[1].load->maxmemory = 900'000; }
  cluster.run(7);  // the leader waits 3 s for reports
  CHECK_FALSE(cluster.holds(3));
}

TEST_CASE("healer: the moves stop when a receiver's disk runs low", "[control]") {
  Healing cluster("aaaa", 16);
  cluster.do_moves_end = false;
  cluster.kill(3);
  cluster.run(35);
  REQUIRE(cluster.count_moving() > 0);
  for (auto& [number, view] : cluster.views) view.is_disk_low = true;
  cluster.do_moves_end = true;
  cluster.run(70);
  CHECK(cluster.holds(3));
  CHECK_THAT(cluster.obstacle(), Contains("disk space"));
  for (auto& [number, view] : cluster.views) view.is_disk_low = false;
  cluster.run(5);
  CHECK_FALSE(cluster.holds(3));
  CHECK(cluster.lists(3));
  CHECK(cluster.obstacle().empty());
}

TEST_CASE("healer: three racks wait out the loss of one, unless a newcomer waits", "[control]") {
  fails_with("healing: a rack gains a majority");
  Healing cluster("abca");
  cluster.kill(3);
  cluster.run(35);
  CHECK_THAT(cluster.obstacle(), Contains("rack 'a'"));
  cluster.add('a');
  cluster.run(5);
  CHECK_FALSE(cluster.holds(3));
  CHECK_FALSE(cluster.waits(5));
  CHECK_THAT(cluster.policy.healer().take_warning(), Contains("rack 'a'"));
  cluster.start(3);
  cluster.run(5);
  CHECK(cluster.holds(3));
}

TEST_CASE("healer: a newcomer waits until the cluster is whole", "[control]") {
  fails_with("healing: a newcomer is ready at once");
  fails_with("healing: an old report counts as an answer");
  Healing cluster("aaa");
  SECTION("a member has just died") { cluster.silent = 3; }
  SECTION("a member is down") { cluster.kill(3); }
  SECTION("a member drains") { cluster.views[3].flags |= Notes::kDraining; }
  SECTION("a replica is behind") { cluster.views[1].flags |= Notes::kBehind; }
  cluster.add();
  cluster.run(8);
  CHECK(cluster.waits(4));
  cluster.silent = 0;
  cluster.start(1);
  cluster.start(3);
  cluster.run(2);
  CHECK_FALSE(cluster.waits(4));
  CHECK_FALSE(cluster.holds(4));
}

TEST_CASE("healer: each newcomer replaces one member, even with heal-after 0", "[control]") {
  Healing cluster("aaaaa");
  cluster.set(topology::kHealAfterSetting, "0");
  cluster.set(topology::kForgetAfterSetting, "0");
  cluster.do_moves_end = false;
  cluster.kill(5);
  cluster.kill(3);
  cluster.run(40);
  CHECK_FALSE(cluster.vacated(3));
  cluster.add();
  cluster.run(5);
  cluster.policy.reset();
  cluster.run(5);
  CHECK(cluster.waits(6));
  cluster.do_moves_end = true;
  cluster.run(70);
  CHECK(cluster.vacated(3));
  CHECK_FALSE(cluster.vacated(5));
  CHECK_FALSE(cluster.waits(6));  // a dead spare has no vote, so nobody waits for it
}

TEST_CASE("healer: a replaced member's return causes no split, but growth does", "[control]") {
  fails_with("healing: a returned member counts as growth");
  Healing cluster("aaa");
  for (const auto& [name, value] : topology::growable_settings(16))
    cluster.map.put_setting(name, value);
  cluster.map.put_setting(topology::kAutoSplitSetting, "yes");
  // The newcomer arrives before the map says that the member is down.
  cluster.kill(3);
  cluster.add();
  cluster.run(15);
  REQUIRE(cluster.vacated(3));
  SECTION("with its data") { cluster.start(3); }
  SECTION("with an empty disk") { cluster.add('a', "node3"); }
  SECTION("after it was forgotten") {
    cluster.run(65);
    REQUIRE_FALSE(cluster.lists(3));
    cluster.add('a', "node3");
  }
  SECTION("and it fills the next gap") {
    cluster.start(3);
    cluster.kill(2);
    cluster.run(100);
    REQUIRE(cluster.holds(3));
  }
  cluster.run(5);
  REQUIRE(cluster.map.find_name("node3")->state == MemberState::up);
  REQUIRE_FALSE(is_split_due(cluster.map));
  CHECK_FALSE(was_forgotten(cluster.map, node(3), BootNumber{1}));
  cluster.add();
  cluster.run(1);
  CHECK(is_split_due(cluster.map));
}

TEST_CASE("healer: a cluster that grows beside a vacated member is settled, and splits later",
          "[control]") {
  Healing cluster("aaa");
  for (const auto& [name, value] : topology::growable_settings(16))
    cluster.map.put_setting(name, value);
  cluster.map.put_setting(topology::kAutoSplitSetting, "yes");
  cluster.kill(3);
  cluster.run(2);
  cluster.add();
  cluster.run(15);
  REQUIRE(cluster.vacated(3));
  cluster.add();
  cluster.run(5);
  CHECK(make_plan(cluster.map).is_settled());
  CHECK_THAT(split_status(cluster.map).detail, Contains("CLUSTER REMOVE node3"));
  cluster.run(60);
  REQUIRE_FALSE(cluster.lists(3));
  CHECK(is_split_due(cluster.map));
}

TEST_CASE("healer: a rejoin causes no split after an unneeded replacement", "[control]") {
  Healing cluster("aaa");
  for (const auto& [name, value] : topology::growable_settings(16))
    cluster.map.put_setting(name, value);
  cluster.map.put_setting(topology::kAutoSplitSetting, "yes");
  cluster.kill(3);
  cluster.run(2);
  cluster.add();
  cluster.run(2);
  cluster.start(3);
  cluster.run(5);
  REQUIRE_FALSE(is_split_due(cluster.map));
  const uint16_t damaged = GENERATE(as<uint16_t>(), 3, 4);
  cluster.kill(damaged);
  cluster.run(2);
  cluster.add('a', cluster.member(damaged).name);
  cluster.run(5);
  REQUIRE_FALSE(cluster.lists(damaged));
  REQUIRE_FALSE(is_split_due(cluster.map));
  cluster.add();
  cluster.run(1);
  CHECK(is_split_due(cluster.map));
}

TEST_CASE("healer: the record of forgotten members has a limit, and fits", "[control]") {
  Healing cluster("aaa");
  for (uint16_t number = 4; number <= 4 + topology::kForgottenMax; ++number) {
    cluster.add('a', std::string(topology::kNameMax - 2, 'n') + std::to_string(number));
    cluster.set_state(node(number), MemberState::down);
    for (const auto& change : vacate(cluster.map, cluster.member(number))) cluster.must(change);
    for (const auto& change : forget(cluster.map, cluster.member(number))) cluster.must(change);
  }
  CHECK_FALSE(was_forgotten(cluster.map, node(4), BootNumber{1}));
  CHECK(was_forgotten(cluster.map, node(5), BootNumber{1}));
}

TEST_CASE("healer: neither balance nor healing gives degraded nodes a majority", "[control]") {
  fails_with("topology: degraded nodes get a majority");
  Healing cluster("aaaa", 16);
  cluster.add();
  for (const NodeNumber slow : nodes({4, 5})) {
    cluster.must(mark_degraded(slow, topology::Degradation::slow));
  }
  cluster.run(5);
  cluster.kill(3);
  cluster.run(40);
  CHECK_FALSE(cluster.holds(3));
  for (const topology::Partition& partition : cluster.map.partitions) {
    CHECK(partition.replicas.at(1) == node(2));
  }
}

TEST_CASE("healer: an imbalance beside a degraded node costs no rack", "[control]") {
  fails_with("topology: a degraded node costs a partition a rack");
  Healing cluster("abc", 64);
  cluster.must(mark_degraded(node(3), topology::Degradation::slow));
  cluster.add();
  cluster.run(5);
  // Only node 3 could give up a replica, and it is alone in its rack.
  CHECK_FALSE(cluster.holds(4));
  cluster.must(mark_degraded(node(3), topology::Degradation::none));
  cluster.run(5);
  CHECK(cluster.holds(4));
}

}  // namespace quoris::control::healer_test
