#include "cluster/topology/split.h"

#include <catch2/catch.hpp>
#include <vector>

#include "cluster/topology/client_master.h"
#include "cluster/topology/cluster_views.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/key_groups.h"
#include "cluster/topology/map_codec.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/slots_ports.h"
#include "cluster/topology/split_changes.h"
#include "cluster/topology/split_policy.h"
#include "sim/env/sim_env.h"
#include "tests/cluster/topology/test_cluster.h"
#include "tests/fails_with.h"

namespace quoris::topology::testing::split_test {

struct Growable : TestCluster {
  explicit Growable(uint8_t replicas = 3) : TestCluster(1, replicas) {
    for (const Setting& setting : growable_settings(16))
      map.put_setting(setting.name, setting.value);
    map.put_setting(kDataSetting, std::string(kSharedData));
    map.put_setting(kAutoSplitSetting, "yes");
    while (map.members.size() < replicas) join();
    settle_with_data(1);
  }

  [[nodiscard]] SplitPhase phase() const { return split_state(map).phase; }

  [[nodiscard]] Epoch epoch() const { return map.partitions.front().epoch; }

  [[nodiscard]] BeginSplit begin() const { return {.since = split_state(map).since}; }

  [[nodiscard]] MapChange confirmation() const {
    const NodeNumber next = unconfirmed_members(map).at(0);
    return split_confirmation(map, next, map.find(next)->boot, split_state(map).since).value();
  }

  [[nodiscard]] SetPrimaries transfer_to(NodeNumber primary) const {
    return {.steps = {{.epoch = epoch(), .primary = primary}}};
  }

  void reach(SplitPhase wanted) {
    must(begin());
    while (phase() != wanted) must(confirmation());
  }

  void set(std::string_view name, const char* value) {
    must(SetSetting{.name = std::string(name), .value = value});
  }
};

TEST_CASE("split: all members confirm, then the seal and the split each begin an epoch",
          "[topology]") {
  fails_with("split: one confirmation ends a phase");
  fails_with("split: the seal begins no epoch");
  fails_with("split: the partitions keep the sealed epoch");
  Growable cluster;
  cluster.must(cluster.transfer_to(node(2)));
  Partition whole = cluster.map.partitions.front();
  cluster.must(cluster.begin());
  for (const SplitPhase phase : {SplitPhase::preparing, SplitPhase::holding}) {
    for (int i = 0; i < 3; ++i) {
      REQUIRE(cluster.phase() == phase);
      const MapChange confirmation = cluster.confirmation();
      cluster.must(confirmation);
      CHECK_FALSE(cluster.propose(confirmation));
    }
  }
  CHECK(is_sealed(decode_map(encode_map(cluster.map)).value()));
  cluster.must(cluster.confirmation());
  whole.epoch = Epoch{raw(whole.epoch) + 2};
  CHECK(cluster.map.partitions == std::vector(16, whole));
  CHECK(client_master(cluster.map) == node(2));
  CHECK_FALSE(cluster.propose(cluster.begin()));
}

TEST_CASE("split: a disturbance ends the attempt, and its late changes are refused", "[topology]") {
  fails_with("split: an abort keeps the sealed epoch");
  fails_with("split: the seal outlives its epoch");
  fails_with("split: a late Split is applied");
  Growable cluster;
  cluster.reach(GENERATE(SplitPhase::preparing, SplitPhase::holding, SplitPhase::sealed));
  const SplitState attempt = split_state(cluster.map);
  const MapChange late = cluster.confirmation();
  SECTION("a timeout") { cluster.must(AbortSplit{.since = attempt.since}); }
  SECTION("a new primary") { cluster.must(cluster.transfer_to(node(3))); }
  SECTION("a restart") { cluster.restart(node(2)); }
  SECTION("other key groups") { cluster.set(kKeyGroupsSetting, "a"); }
  SECTION("a full sync") {
    cluster.set(kSourceSetting, "host 6379 1 1 9 9 1");
    cluster.set(kSourceLoadingSetting, "9 0");
    cluster.set(kSourceSetting, "none 7");
  }
  REQUIRE(cluster.phase() == SplitPhase::none);
  REQUIRE_FALSE(cluster.propose(late));
  cluster.reach(attempt.phase);
  CHECK_FALSE(cluster.propose(late));
  CHECK_FALSE(cluster.propose(AbortSplit{.since = attempt.since}));
}

TEST_CASE("split: it fixes the key groups", "[topology]") {
  fails_with("topology: key groups change after the split");
  const auto groups = [](std::optional<std::string> text) {
    return SetSetting{.name = std::string(kKeyGroupsSetting), .value = std::move(text)};
  };
  Growable cluster;
  for (const char* text : {"a*", "a  b"}) CHECK_FALSE(cluster.propose(groups(text)));
  cluster.must(groups("a b"));
  CHECK_FALSE(key_layout_in(cluster.map).has_groups());
  cluster.reach(SplitPhase::sealed);
  cluster.must(groups("a b"));
  cluster.must(cluster.confirmation());
  CHECK(key_layout_in(cluster.map).text() == "a b");
  CHECK_FALSE(cluster.propose(groups("a")));
  CHECK_FALSE(cluster.propose(groups(std::nullopt)));
  CHECK(cluster.propose(groups("a b")));
}

TEST_CASE("split: a stored log replays with the releases that it names", "[topology]") {
  Growable cluster;
  SECTION("key groups") {
    cluster.set(kKeyGroupsSetting, "a");
    cluster.map.find(node(2))->program = "0.5.0";
    CHECK_THAT(split_obstacle(cluster.map, false), Catch::Contains("release without key groups"));
  }
  SECTION("surplus marks") {
    const NodeNumber fourth = cluster.join();
    REQUIRE(split_obstacle(cluster.map, true).empty());
    cluster.set(kSurplusNode.of(fourth), "yes");
    CHECK_FALSE(split_obstacle(cluster.map, true).empty());
    cluster.map.find(node(2))->program = "0.4.0";
    CHECK(split_obstacle(cluster.map, true).empty());
  }
}

TEST_CASE("split: key groups exclude clients of slots", "[topology]") {
  Growable cluster;
  cluster.set(kKeyGroupsSetting, "a");
  CHECK(split_obstacle(cluster.map, false).empty());
  SECTION("the mode") { cluster.must(announce_slots_mode(node(2), true)); }
  SECTION("a port") { cluster.must(announce_slots_ports(node(2), {.master = 6479})); }
  CHECK_THAT(split_status(cluster.map).detail, Catch::Contains("which key-groups excludes"));
  CHECK_FALSE(cluster.propose(cluster.begin()));
  CHECK_FALSE(key_groups_obstacle(cluster.map, "b").empty());
  CHECK(key_groups_obstacle(cluster.map, "").empty());
}

TEST_CASE("split: no node is admitted and no move begins during an attempt", "[topology]") {
  fails_with("split: a node is admitted meanwhile");
  Growable cluster;
  cluster.join();
  cluster.reach(SplitPhase::preparing);
  CHECK_FALSE(cluster.propose(AddMember{.newcomer = newcomer(5)}));
  const BeginMoves move{.steps = {{.epoch = cluster.epoch(), .replicas = nodes({1, 2, 4})}}};
  CHECK(cluster.propose(move).value().refused.size() == 1);
  CHECK(cluster.phase() == SplitPhase::preparing);
}

TEST_CASE("split: a due split waits for its obstacles, and says which", "[topology]") {
  fails_with("split: it runs during a full sync");
  fails_with("split: a member may be down");
  fails_with("split: a moving partition is sealed");
  Growable cluster;
  cluster.join();
  cluster.join();
  const auto waits_for = [&cluster](const char* words) {
    CHECK(split_status(cluster.map).state == "due");
    REQUIRE_THAT(split_status(cluster.map).detail, Catch::Contains(words));
    CHECK_FALSE(make_plan(cluster.map).is_settled());
    CHECK_FALSE(cluster.propose(BeginSplit{.is_automatic = true}));
  };
  cluster.set(kSourceSetting, "none 6379 1 1 9 9 1");  // a host of that name
  CHECK(split_obstacle(cluster.map, true).empty());
  cluster.set(kSourceLoadingSetting, "9 0");
  waits_for("a full sync");
  cluster.set(kSourceSetting, "none 7");
  cluster.set_state(node(5), MemberState::down);
  waits_for("node5 is not up");
  cluster.set_state(node(5), MemberState::up);
  cluster.must(pause_moves(true));
  waits_for("paused");
  cluster.must(pause_moves(false));
  cluster.must(BeginMoves{.steps = {{.epoch = cluster.epoch(), .replicas = nodes({1, 2, 4})}}});
  waits_for("its replica");
  cluster.end_moves();
  for (const NodeNumber number : nodes({1, 2, 3, 4, 5})) {
    cluster.must(AnnounceBoot{
        .number = number, .boot = BootNumber{2}, .program = std::string(kThisRelease)});
  }
  CHECK(cluster.propose(BeginSplit{.is_automatic = true}));
  cluster.must(mark_degraded(node(5), Degradation::slow));
  cluster.must(AbortSplit{.since = split_state(cluster.map).since});
  waits_for("node5 is degraded");
  CHECK(cluster.propose(cluster.begin()));
}

TEST_CASE("split: it is due with more members than replicas, and precedes any move", "[topology]") {
  Growable cluster(GENERATE(as<uint8_t>(), 1, 2, 3, 5));
  CHECK(make_plan(cluster.map).is_settled());
  const NodeNumber added = cluster.join("another-rack", 4);
  CHECK(is_split_due(cluster.map));
  CHECK(make_plan(cluster.map).moves.empty());
  CHECK(members_awaiting_replicas(cluster.map) == std::vector{added});
  cluster.reach(SplitPhase::none);
  cluster.settle_with_data(4);
  CHECK(holdings(cluster.map).back().replica >= 12);
}

TEST_CASE("split: the replication factor, slots and auto-split decide too", "[topology]") {
  fails_with("split: auto-split is ignored");
  Growable cluster;
  SECTION("a lower factor") { cluster.must(SetReplicationFactor{.wanted = 2}); }
  SECTION("a higher factor") {
    cluster.must(SetReplicationFactor{.wanted = 4});
    cluster.join();
    CHECK_FALSE(is_split_due(cluster.map));
    cluster.join();
    cluster.settle_with_data(1);
  }
  SECTION("client mode slots") { cluster.must(announce_slots_mode(node(2), true)); }
  SECTION("a slots port") {
    cluster.must(AnnounceBoot{
        .number = node(2), .boot = BootNumber{2}, .program = std::string(kThisRelease)});
    cluster.must(announce_slots_ports(node(2), {.master = 7'100}));
  }
  REQUIRE(cluster.propose(BeginSplit{.is_automatic = true}));
  cluster.set(kAutoSplitSetting, "no");
  REQUIRE(split_status(cluster.map).state == "unsplit");
  cluster.reach(SplitPhase::none);
  CHECK(is_split(cluster.map));
}

TEST_CASE("split: by default none is due, but that of an older leader applies", "[topology]") {
  Growable cluster;
  std::erase_if(cluster.map.settings,
                [](const Setting& setting) { return setting.name == kAutoSplitSetting; });
  SECTION("a fourth node") {
    cluster.join();
    CHECK_THAT(split_status(cluster.map).detail, Catch::Contains("spares hold no data"));
  }
  SECTION("a lower factor") { cluster.must(SetReplicationFactor{.wanted = 2}); }
  SECTION("client mode slots") {
    cluster.must(announce_slots_mode(node(2), true));
    CHECK_THAT(split_status(cluster.map).detail, Catch::Contains("one primary serves all slots"));
  }
  CHECK_FALSE(is_split_imminent(cluster.map));
  CHECK_THAT(split_status(cluster.map).detail, Catch::Contains("CLUSTER SPLIT"));
  CHECK(cluster.propose(BeginSplit{.is_automatic = true}));
}

TEST_CASE("split: replacing a node splits nothing, even if the dead one returns", "[topology]") {
  fails_with("split: a departing member counts as growth");
  fails_with("split: a replacement counts as growth");
  Growable cluster;
  const bool is_removed_first = GENERATE(true, false);
  cluster.set_state(node(3), MemberState::down);
  if (is_removed_first) cluster.depart(node(3));
  cluster.join();
  CHECK_FALSE(is_split_due(cluster.map));
  if (!is_removed_first) {
    CHECK_THAT(split_status(cluster.map).detail, Catch::Contains("CLUSTER REMOVE"));
  }
  cluster.set_state(node(3), MemberState::up);
  CHECK_FALSE(is_split_due(cluster.map));
  cluster.depart(node(3));
  cluster.settle_with_data(1);
  CHECK(cluster.map.partitions.front().replicas == nodes({1, 2, 4}));
  cluster.join();
  CHECK(is_split_due(cluster.map));
}

TEST_CASE("split: without auto-split, a node that joined in an outage is a spare", "[topology]") {
  Growable cluster;
  cluster.set_state(node(3), MemberState::down);
  cluster.join();
  cluster.set_state(node(3), MemberState::up);
  CHECK_THAT(split_status(cluster.map).detail, Catch::Contains("remove one of them"));
  cluster.set(kAutoSplitSetting, "no");
  CHECK_THAT(split_status(cluster.map).detail, Catch::StartsWith("auto-split is off; spares"));
}

TEST_CASE("split: a fixed layout never splits, and a map cannot change its capacity",
          "[topology]") {
  TestCluster fixed(1, 1);
  fixed.join();
  CHECK(make_plan(fixed.map).is_settled());
  CHECK_FALSE(fixed.propose(BeginSplit{}));
  CHECK_FALSE(fixed.propose(Split{.epoch = Epoch{1}}));
  const Growable cluster;
  ClusterMap other = cluster.map;
  skip(other, LogIndex{1'000});
  other.put_setting(kCapacitySetting, "32");
  CHECK_FALSE(check_succession(cluster.map, other));
  SECTION("a count in between") { other.partitions.resize(2, other.partitions.front()); }
  SECTION("an impossible capacity") { other.put_setting(kCapacitySetting, "3"); }
  SECTION("a damaged state") { other.put_setting(kSplitSetting, "?"); }
  CHECK_FALSE(check(other));
}

// TestCluster checks each map, and each pair of maps.
TEST_CASE("split: late and repeated changes keep every invariant", "[topology]") {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    sim::SimRng rng(seed);
    Growable cluster(static_cast<uint8_t>(1 + seed % 3));
    std::vector<MapChange> sent;
    for (int step = 0; step < 1'000 && !is_split(cluster.map); ++step) {
      sent.emplace_back(AbortSplit{.since = split_state(cluster.map).since});
      sent.emplace_back(cluster.transfer_to(node(1)));
      sent.push_back(is_splitting(cluster.map) ? cluster.confirmation() : cluster.begin());
      static_cast<void>(
          cluster.propose(rng.chance(400) ? sent.back() : sent[rng.below(sent.size())]));
    }
    for (const MapChange& change : sent) static_cast<void>(cluster.propose(change));
    CHECK(split_status(cluster.map).state == "split");
  }
}

}  // namespace quoris::topology::testing::split_test
