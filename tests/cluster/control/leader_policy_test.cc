#include "cluster/control/leader/leader_policy.h"

#include <algorithm>
#include <catch2/catch.hpp>
#include <map>

#include "cluster/control/leader/voters.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/departures.h"
#include "tests/cluster/topology/test_cluster.h"

namespace quoris::control {
namespace {

using membership::Notes;
using topology::MemberState;
using topology::testing::node;
using topology::testing::nodes;
using topology::testing::TestCluster;

constexpr LeaderLimits kLimits{
    .clock_limit_us = 500'000, .voter_away_us = 10'000'000, .moves_at_once = 16};

// A cluster in which all is well until a test says otherwise; node 1 leads.
struct Scene final : LeaderView {
  explicit Scene(uint16_t members) {
    while (cluster.map.members.size() < members) static_cast<void>(cluster.join());
    static_cast<void>(cluster.settle());
    for (const topology::Member& member : cluster.map.members) {
      seen[member.number] = {.was_heard = true,
                             .boot = member.boot,
                             .incarnation = Incarnation{1},
                             .clock_offset_us = 0,
                             .has_caught_up = true,
                             .is_lease_over = false};
      configuration.voters.push_back(member.number);
    }
  }

  [[nodiscard]] MemberView look(NodeNumber number) const override {
    const auto found = seen.find(number);
    return found == seen.end() ? MemberView{} : found->second;
  }

  [[nodiscard]] Orders decide() {
    return policy.decide(cluster.map, configuration, *this, node(1), limits);
  }

  // Its data is replicated from now on, and loaded.
  void share_data(uint64_t keys) {
    cluster.must(topology::SetSetting{.name = std::string(topology::kDataSetting),
                                      .value = std::string(topology::kSharedData)});
    for (auto& [number, view] : seen) {
      view.flags |= Notes::kHasLoaded;
      view.keys = keys;
    }
  }

  // A member that holds nothing yet.
  NodeNumber join() {
    const NodeNumber number = cluster.join();
    seen[number] = {.was_heard = true,
                    .boot = BootNumber{1},
                    .incarnation = Incarnation{1},
                    .clock_offset_us = 0,
                    .has_caught_up = true};
    configuration.voters.push_back(number);
    return number;
  }

  void gone(uint16_t number, bool is_lease_over, uint64_t down_us = 1) {
    MemberView& view = seen[node(number)];
    view.liveness = Liveness::down;
    view.is_lease_over = is_lease_over;
    view.down_us = down_us;
  }

  TestCluster cluster;
  raft::Configuration configuration;
  std::map<NodeNumber, MemberView> seen;
  LeaderPolicy policy;
  LeaderLimits limits = kLimits;
};

const topology::ChangeState& only_state_change(const Orders& orders) {
  REQUIRE(orders.changes.size() == 1);
  const auto* change = std::get_if<topology::ChangeState>(&orders.changes[0]);
  REQUIRE(change != nullptr);
  return *change;
}

bool is_empty(const Orders& orders) {
  return orders.changes.empty() && !orders.configuration && orders.withhold.empty() &&
         !orders.hand_over && !orders.lacks_link;
}

bool is_change(const Orders& orders, raft::ChangeKind kind, uint16_t number) {
  return orders.configuration && orders.configuration->kind == kind &&
         orders.configuration->node == node(number);
}

}  // namespace

TEST_CASE("leader policy: there is nothing to do when all is well", "[control]") {
  Scene scene(3);
  CHECK(is_empty(scene.decide()));
}

TEST_CASE("leader policy: who is gone is down only after its last lease", "[control]") {
  Scene scene(3);
  scene.gone(2, false);
  Orders orders = scene.decide();
  CHECK(orders.changes.empty());
  CHECK(orders.withhold == nodes({2}));
  scene.gone(2, true);
  orders = scene.decide();
  CHECK(orders.withhold == nodes({2}));
  CHECK(only_state_change(orders).member.number == node(2));
  CHECK(only_state_change(orders).to == MemberState::down);
}

TEST_CASE("leader policy: who can't hear a member that others hear leaves the lead to one of them",
          "[control]") {
  Scene scene(3);
  scene.limits.link_away_us = 1'000'000;
  scene.seen[node(2)].silent_us = 900'000;
  CHECK_FALSE(scene.decide().lacks_link);
  scene.seen[node(2)].silent_us = 1'100'000;
  CHECK(scene.decide().lacks_link);
  // It may be dead.
  scene.seen[node(2)].liveness = Liveness::suspect;
  CHECK_FALSE(scene.decide().lacks_link);
  // It was taken for that, and others have heard it since.
  scene.cluster.set_state(node(2), MemberState::down);
  scene.seen[node(2)].liveness = Liveness::alive;
  scene.seen[node(2)].alive_us = 900'000;
  CHECK_FALSE(scene.decide().lacks_link);
  scene.seen[node(2)].alive_us = 3'100'000;
  CHECK(scene.decide().lacks_link);
}

TEST_CASE("leader policy: a silent member that is degraded causes no transfer", "[control]") {
  Scene scene(3);
  scene.limits.link_away_us = 1'000'000;
  scene.seen[node(2)].silent_us = 1'100'000;
  REQUIRE(scene.decide().lacks_link);
  scene.cluster.must(topology::mark_degraded(node(2), topology::Degradation::slow));
  CHECK_FALSE(scene.decide().lacks_link);
}

TEST_CASE("leader policy: an earlier life that is gone says nothing of the present one",
          "[control]") {
  Scene scene(3);
  scene.cluster.restart(node(2));
  scene.gone(2, true);
  CHECK(is_empty(scene.decide()));
}

TEST_CASE(
    "leader policy: a later life that is gone, and that the map never heard of, ends the one it "
    "knows",
    "[control]") {
  Scene scene(3);
  scene.seen[node(2)].boot = BootNumber{9};
  scene.gone(2, true);
  CHECK(only_state_change(scene.decide()).to == MemberState::down);
}

TEST_CASE("leader policy: of seven voters one that is long away is replaced, too", "[control]") {
  Scene scene(8);
  scene.configuration = {.voters = nodes({1, 2, 3, 4, 5, 6, 7}), .learners = nodes({8})};
  scene.cluster.set_state(node(4), MemberState::down);
  scene.gone(4, true, 20'000'000);
  CHECK(is_change(scene.decide(), raft::ChangeKind::demote, 4));
  scene.configuration = {.voters = nodes({1, 2, 3, 5, 6, 7}), .learners = nodes({4, 8})};
  CHECK(is_change(scene.decide(), raft::ChangeKind::promote, 8));
}

TEST_CASE("leader policy: the last voter stays one, whoever departs", "[control]") {
  Scene scene(2);
  scene.configuration = {.voters = nodes({1}), .learners = nodes({2})};
  scene.cluster.depart(node(1));
  scene.seen[node(2)].has_caught_up = false;
  CHECK_FALSE(scene.decide().configuration);
}

TEST_CASE("leader policy: a founder that departs early leaves its vote to the second node",
          "[control]") {
  Scene scene(2);
  scene.configuration = {.voters = nodes({1}), .learners = nodes({2})};
  scene.cluster.depart(node(1));
  Orders orders = scene.decide();
  CHECK(is_change(orders, raft::ChangeKind::promote, 2));
  CHECK(orders.hand_over);
  scene.configuration = {.voters = nodes({1, 2}), .learners = {}};
  orders = scene.decide();
  CHECK(orders.hand_over);
  CHECK_FALSE(orders.configuration);
}

TEST_CASE(
    "leader policy: a voter that lives without a disk is no part of a majority, and loses its "
    "place",
    "[control]") {
  Scene scene(4);
  scene.configuration = {.voters = nodes({1, 2, 3}), .learners = nodes({4})};
  scene.cluster.set_state(node(2), MemberState::stale);
  scene.seen[node(2)].flags = Notes::kDiskFailing;
  SECTION("for a while: neither it nor another one is let go") {
    scene.seen[node(2)].silent_us = 1'000'000;
    scene.seen[node(4)].has_caught_up = false;
    CHECK_FALSE(scene.decide().configuration);
    scene.cluster.depart(node(3));
    CHECK_FALSE(scene.decide().configuration);
  }
  SECTION("for long: another one votes in its place") {
    scene.seen[node(2)].silent_us = 20'000'000;
    CHECK(is_change(scene.decide(), raft::ChangeKind::promote, 4));
    scene.configuration = {.voters = nodes({1, 2, 3, 4}), .learners = {}};
    CHECK(is_change(scene.decide(), raft::ChangeKind::demote, 2));
  }
}

TEST_CASE("leader policy: nobody is let back in before his clock is known", "[control]") {
  Scene scene(3);
  MemberView& view = scene.seen[node(3)];
  view.clock_offset_us.reset();
  const auto has_state_change = [&] {
    const Orders orders = scene.decide();
    return std::ranges::any_of(orders.changes, [](const topology::MapChange& change) {
      return std::holds_alternative<topology::ChangeState>(change);
    });
  };
  SECTION("up: it stays so, without a lease") {
    CHECK_FALSE(has_state_change());
    CHECK(scene.decide().withhold == nodes({3}));
    view.clock_to_leader_us = 100'000;
    CHECK(scene.decide().withhold.empty());
    view.clock_to_leader_us = 900'000;
    CHECK_FALSE(has_state_change());
    CHECK(scene.decide().withhold == nodes({3}));
  }
  SECTION("down or stale: what the leader sees counts as long as nothing else does") {
    const MemberState state = GENERATE(MemberState::down, MemberState::stale);
    scene.cluster.set_state(node(3), state);
    scene.cluster.fail_over();
    static_cast<void>(scene.cluster.settle());
    CHECK_FALSE(has_state_change());
    view.clock_to_leader_us = 900'000;
    if (state == MemberState::stale) {
      CHECK_FALSE(has_state_change());
    } else {
      CHECK(only_state_change(scene.decide()).to == MemberState::stale);
    }
    view.clock_to_leader_us = 100'000;
    CHECK(only_state_change(scene.decide()).to == MemberState::up);
    view.clock_offset_us = 900'000;
    if (state == MemberState::stale) {
      CHECK_FALSE(has_state_change());
    } else {
      CHECK(only_state_change(scene.decide()).to == MemberState::stale);
    }
  }
  SECTION("a leader that was stale does not trust its own clock") {
    scene.cluster.set_state(node(1), MemberState::stale);
    scene.seen[node(1)].clock_offset_us.reset();
    CHECK_FALSE(has_state_change());
    CHECK(scene.decide().hand_over);
  }
}

TEST_CASE("leader policy: who is being replaced stays until the other one is there", "[control]") {
  Scene scene(3);
  scene.cluster.set_state(node(2), MemberState::down);
  scene.cluster.fail_over();
  static_cast<void>(scene.cluster.settle());
  scene.gone(2, true);
  const std::string name = scene.cluster.map.find(node(2))->name;
  topology::Newcomer newcomer = topology::testing::newcomer(9);
  newcomer.name = name;
  scene.cluster.must(topology::AddMember{.newcomer = std::move(newcomer)});
  const topology::Member* second = scene.cluster.map.find_name(name);
  REQUIRE(second != nullptr);
  REQUIRE(second->state == MemberState::joining);
  REQUIRE(topology::successor_of(scene.cluster.map, *scene.cluster.map.find(node(2))) == second);
  scene.configuration.learners = {second->number};
  CHECK(scene.decide().changes.empty());
  scene.cluster.set_state(second->number, MemberState::up);
  CHECK_FALSE(scene.decide().changes.empty());
}

TEST_CASE("leader policy: a leader that departs takes no voter's place, nor itself out of the map",
          "[control]") {
  Scene scene(3);
  scene.cluster.set_state(node(2), MemberState::down);
  scene.gone(2, true, 1'000'000);
  scene.cluster.depart(node(1));
  for (int round = 0; round < 10; ++round) {
    const Orders orders = scene.decide();
    CHECK(orders.hand_over);
    CHECK_FALSE(orders.configuration);
    for (const topology::MapChange& change : orders.changes) {
      CHECK_FALSE(std::holds_alternative<topology::RemoveMember>(change));
      static_cast<void>(scene.cluster.propose(change));
    }
  }
}

TEST_CASE("leader policy: a member that departs gives away the writes that it owes first",
          "[control]") {
  Scene scene(3);
  scene.cluster.depart(node(3));
  std::erase(scene.configuration.voters, node(3));
  const auto carry_out = [&scene] {
    for (int round = 0; round < 10; ++round) {
      for (const topology::MapChange& change : scene.decide().changes) {
        static_cast<void>(scene.cluster.propose(change));
      }
    }
    return scene.cluster.map.find(node(3)) == nullptr;
  };
  scene.seen[node(3)].flags = Notes::kHasHints;
  CHECK_FALSE(carry_out());
  scene.seen[node(3)].flags = 0;
  CHECK(carry_out());
}

TEST_CASE("leader policy: a member that departs and has restarted reads its hints first",
          "[control]") {
  Scene scene(3);
  scene.cluster.depart(node(3));
  std::erase(scene.configuration.voters, node(3));
  scene.share_data(0);
  scene.seen[node(3)].flags = 0;
  const auto is_member_later = [&scene] {
    for (int round = 0; round < 10; ++round) {
      for (const topology::MapChange& change : scene.decide().changes) {
        static_cast<void>(scene.cluster.propose(change));
      }
      scene.cluster.end_moves([](const topology::Partition& /*partition*/) { return true; });
    }
    return scene.cluster.map.find(node(3)) != nullptr;
  };
  scene.limits.moves_at_once = topology::kAllAtOnce;
  CHECK(is_member_later());
  scene.seen[node(3)].flags = Notes::kHasLoaded;
  CHECK_FALSE(is_member_later());
}

TEST_CASE("leader policy: a voter is not let go while the others are no majority without it",
          "[control]") {
  Scene scene(3);
  scene.cluster.set_state(node(2), MemberState::down);
  scene.gone(2, true, 60'000'000);
  scene.cluster.depart(node(3));
  CHECK_FALSE(scene.decide().configuration);
}

TEST_CASE("leader policy: of two voters that depart, the one that is down goes first",
          "[control]") {
  Scene scene(3);
  scene.cluster.set_state(node(3), MemberState::down);
  scene.gone(3, true);
  scene.cluster.depart(node(2));
  scene.cluster.depart(node(3));
  CHECK(is_change(scene.decide(), raft::ChangeKind::demote, 3));
}

TEST_CASE("leader policy: a leaving voter stays until the others have acknowledged that",
          "[control]") {
  Scene scene(3);
  scene.cluster.depart(node(2));
  scene.seen[node(3)].lacks_map = true;
  CHECK_FALSE(scene.decide().configuration);
  scene.seen[node(3)].lacks_map = false;
  CHECK(is_change(scene.decide(), raft::ChangeKind::demote, 2));
}

TEST_CASE("leader policy: one that stops is let go at once", "[control]") {
  Scene scene(3);
  scene.seen[node(2)].flags = Notes::kLeaving;
  scene.seen[node(2)].is_lease_over = true;
  CHECK(only_state_change(scene.decide()).to == MemberState::down);
}

TEST_CASE("leader policy: a bad clock or disk makes a member stale, and being well again ends it",
          "[control]") {
  Scene scene(3);
  MemberView& view = scene.seen[node(3)];
  SECTION("clock") { view.clock_offset_us = -600'000; }
  SECTION("disk") { view.flags = Notes::kDiskFailing; }
  CHECK(scene.decide().changes.empty());
  view.is_lease_over = true;
  CHECK(only_state_change(scene.decide()).to == MemberState::stale);
  scene.cluster.set_state(node(3), MemberState::stale);
  const Orders stale = scene.decide();
  CHECK(stale.withhold == nodes({3}));
  CHECK(std::ranges::none_of(stale.changes, [](const topology::MapChange& change) {
    return std::holds_alternative<topology::ChangeState>(change);
  }));
  view.clock_offset_us = 450'000;  // near the limit: not yet
  view.flags = 0;
  CHECK(scene.decide().withhold == nodes({3}));
  view.clock_offset_us = 10'000;
  scene.cluster.fail_over();
  CHECK(only_state_change(scene.decide()).to == MemberState::up);
}

TEST_CASE("leader policy: one that is back is up once it has caught up", "[control]") {
  Scene scene(3);
  scene.cluster.set_state(node(2), MemberState::down);
  scene.cluster.fail_over();
  static_cast<void>(scene.cluster.settle());
  scene.seen[node(2)].has_caught_up = false;
  CHECK(is_empty(scene.decide()));
  scene.seen[node(2)].has_caught_up = true;
  CHECK(only_state_change(scene.decide()).to == MemberState::up);
}

TEST_CASE("leader policy: partitions of a node that is down get another primary", "[control]") {
  Scene scene(3);
  scene.cluster.set_state(node(2), MemberState::down);
  scene.gone(2, true);
  const Orders orders = scene.decide();
  REQUIRE(orders.changes.size() == 1);
  const auto* primaries = std::get_if<topology::SetPrimaries>(&orders.changes[0]);
  REQUIRE(primaries != nullptr);
  CHECK(primaries->steps.size() == topology::without_primary(scene.cluster.map).size());
}

TEST_CASE("leader policy: partitions with data move through joint epochs, not all at once",
          "[control]") {
  Scene scene(1);
  const auto moves = [&]() -> size_t {
    for (const topology::MapChange& change : scene.decide().changes) {
      CHECK_FALSE(std::holds_alternative<topology::PlaceEmpty>(change));
      if (const auto* begun = std::get_if<topology::BeginMoves>(&change)) {
        return begun->steps.size();
      }
    }
    return 0;
  };
  SECTION("there are keys") {
    scene.share_data(1);
    static_cast<void>(scene.join());
    CHECK(moves() == kLimits.moves_at_once);
  }
  SECTION("there may be keys") {
    scene.share_data(0);
    static_cast<void>(scene.join());
    SECTION("nobody has said") { scene.seen[node(1)].keys.reset(); }
    SECTION("they are being loaded") { scene.seen[node(1)].flags = 0; }
    CHECK(moves() == kLimits.moves_at_once);
  }
  SECTION("there are none: all at once") {
    scene.share_data(0);
    static_cast<void>(scene.join());
    CHECK(moves() == scene.cluster.map.partitions.size());
  }
}

TEST_CASE("leader policy: moves to a member that went down are cancelled, and others begin",
          "[control]") {
  Scene scene(3);
  scene.share_data(1);
  const NodeNumber newcomer = scene.join();
  for (const topology::MapChange& change : scene.decide().changes) scene.cluster.must(change);
  const size_t moving = scene.cluster.count_moving();
  REQUIRE(moving > 0);
  CHECK(scene.decide().changes.empty());
  scene.gone(raw(newcomer), true);
  scene.cluster.set_state(newcomer, MemberState::down);
  const Orders orders = scene.decide();
  REQUIRE_FALSE(orders.changes.empty());
  const auto* cancels = std::get_if<topology::CancelMoves>(&orders.changes[0]);
  REQUIRE(cancels != nullptr);
  CHECK(cancels->steps.size() == moving);
  for (const topology::MapChange& change : orders.changes) scene.cluster.must(change);
  CHECK(scene.cluster.count_moving() == 0);
}

TEST_CASE("leader policy: who loads its data for long is stale, where data is shared",
          "[control]") {
  Scene scene(3);
  MemberView& view = scene.seen[node(3)];
  view.is_lease_over = true;
  SECTION("where it isn't nothing follows") {
    view.flags = Notes::kLoading;
    CHECK(is_empty(scene.decide()));
  }
  SECTION("up: a moment is borne") {
    scene.share_data(1);
    view.flags = 0;
    CHECK(is_empty(scene.decide()));
    view.flags = Notes::kLoading;
    CHECK(only_state_change(scene.decide()).to == MemberState::stale);
  }
  SECTION("away: it returns with its data") {
    scene.share_data(1);
    const MemberState away = GENERATE(MemberState::down, MemberState::stale);
    scene.cluster.set_state(node(3), away);
    scene.cluster.fail_over();
    static_cast<void>(scene.cluster.settle_with_data(topology::kAllAtOnce));
    view.flags = 0;
    CHECK(scene.decide().changes.empty());
    view.flags = Notes::kHasLoaded;
    CHECK(only_state_change(scene.decide()).to == MemberState::up);
  }
  SECTION("the leader itself") {
    scene.share_data(1);
    scene.seen[node(1)].flags = Notes::kLoading;
    CHECK(scene.decide().hand_over);
  }
}

TEST_CASE("leader policy: a client master whose disk fails is replaced for good", "[control]") {
  Scene scene(3);
  scene.share_data(1);
  scene.seen[node(1)].flags |= Notes::kDeclinesPartitions;
  scene.seen[node(2)].flags |= Notes::kDeclinesPartitions;
  const Orders orders = scene.decide();
  REQUIRE(orders.changes.size() == 1);
  scene.cluster.must(orders.changes.front());
  CHECK(topology::client_master(scene.cluster.map) == node(3));
  scene.seen[node(1)].flags = Notes::kHasLoaded;
  CHECK(scene.decide().changes.empty());
}

TEST_CASE("leader policy: a leader that isn't fit, or departs, hands over", "[control]") {
  Scene scene(3);
  SECTION("its clock is off") { scene.seen[node(1)].clock_offset_us = 700'000; }
  SECTION("it stops") { scene.seen[node(1)].flags = Notes::kLeaving; }
  SECTION("it departs") { scene.cluster.depart(node(1)); }
  CHECK(scene.decide().hand_over);
}

TEST_CASE("leader policy: every member learns, and an odd number votes", "[control]") {
  CHECK(voters_wanted(1) == 1);
  CHECK(voters_wanted(2) == 2);
  CHECK(voters_wanted(3) == 3);
  CHECK(voters_wanted(4) == 3);
  CHECK(voters_wanted(5) == 5);
  CHECK(voters_wanted(100) == 7);
  Scene scene(3);
  SECTION("a member that Raft doesn't know") {
    scene.configuration = {.voters = nodes({1, 2}), .learners = {}};
    CHECK(is_change(scene.decide(), raft::ChangeKind::add_learner, 3));
  }
  SECTION("a learner that has caught up") {
    scene.configuration = {.voters = nodes({1, 2}), .learners = nodes({3})};
    CHECK(is_change(scene.decide(), raft::ChangeKind::promote, 3));
    scene.seen[node(3)].has_caught_up = false;
    CHECK(is_empty(scene.decide()));
  }
  SECTION("one that is no member any more") {
    scene.configuration = {.voters = nodes({1, 2, 3}), .learners = nodes({9})};
    CHECK(is_change(scene.decide(), raft::ChangeKind::remove, 9));
  }
}

TEST_CASE("leader policy: a fourth member doesn't vote until a voter departs or is long away",
          "[control]") {
  Scene scene(4);
  scene.configuration = {.voters = nodes({1, 2, 3}), .learners = nodes({4})};
  CHECK(is_empty(scene.decide()));
  SECTION("away for a moment: it keeps its place") {
    scene.cluster.set_state(node(2), MemberState::down);
    scene.gone(2, true, 1'000'000);
    CHECK_FALSE(scene.decide().configuration);
  }
  SECTION("long away: first the other one votes, then it doesn't any more") {
    scene.cluster.set_state(node(2), MemberState::down);
    scene.gone(2, true, 20'000'000);
    CHECK(is_change(scene.decide(), raft::ChangeKind::promote, 4));
    scene.configuration = {.voters = nodes({1, 2, 3, 4}), .learners = {}};
    CHECK(is_change(scene.decide(), raft::ChangeKind::demote, 2));
  }
  SECTION("departing") {
    scene.cluster.depart(node(3));
    CHECK(is_change(scene.decide(), raft::ChangeKind::promote, 4));
    scene.configuration = {.voters = nodes({1, 2, 3, 4}), .learners = {}};
    CHECK(is_change(scene.decide(), raft::ChangeKind::demote, 3));
  }
}

TEST_CASE("leader policy: a voter that is down keeps its place when nobody can take it",
          "[control]") {
  Scene scene(3);
  scene.cluster.set_state(node(2), MemberState::down);
  scene.gone(2, true, 60'000'000);
  CHECK_FALSE(scene.decide().configuration);
}

TEST_CASE("leader policy: an even number with one that is long away loses that one", "[control]") {
  Scene scene(5);
  for (const uint16_t away : {uint16_t{2}, uint16_t{3}}) {
    scene.cluster.set_state(node(away), MemberState::down);
    scene.gone(away, true, 60'000'000);
  }
  scene.configuration = {.voters = nodes({1, 2, 4, 5}), .learners = nodes({3})};
  CHECK(is_change(scene.decide(), raft::ChangeKind::demote, 2));
  scene.configuration = {.voters = nodes({1, 4, 5}), .learners = nodes({2, 3})};
  CHECK_FALSE(scene.decide().configuration);
}

TEST_CASE("leader policy: a move ends when all its nodes were given up", "[control]") {
  Scene scene(1);
  TestCluster& cluster = scene.cluster;
  cluster = TestCluster(1, 1);
  const NodeNumber replica = scene.join();
  const NodeNumber newcomer = scene.join();
  const topology::Partition& partition = cluster.map.partitions[0];
  const auto to = [&](NodeNumber holder) {
    return std::vector<topology::PlaceStep>{{.partition = PartitionIndex{0},
                                             .epoch = partition.epoch,
                                             .replicas = {holder},
                                             .primary = holder}};
  };
  cluster.must(topology::PlaceEmpty{.steps = to(replica)});
  scene.share_data(1);
  cluster.must(topology::BeginMoves{.steps = to(newcomer)});
  const bool has_failed_over = GENERATE(false, true);
  for (const NodeNumber lost : {replica, newcomer}) {
    scene.gone(raw(lost), true);
    cluster.set_state(lost, MemberState::down);
    cluster.depart(lost);
    cluster.must(topology::mark_given_up(cluster.map, lost).value());
    if (has_failed_over && lost == replica) cluster.fail_over();
  }
  // One round ends the move, and the next one begins another.
  for (int round = 0; round < 2; ++round) {
    for (const topology::MapChange& change : scene.decide().changes) cluster.must(change);
  }
  CHECK(partition.future == nodes({1}));
}

TEST_CASE("leader policy: a learner of another rack votes first", "[control]") {
  Scene scene(2);
  const NodeNumber same = scene.cluster.join("");
  const NodeNumber other = scene.cluster.join("b");
  static_cast<void>(scene.cluster.settle());
  for (const NodeNumber number : {same, other}) {
    scene.seen[number] = {
        .was_heard = true, .boot = BootNumber{1}, .clock_offset_us = 0, .has_caught_up = true};
    scene.configuration.learners.push_back(number);
  }
  CHECK(is_change(scene.decide(), raft::ChangeKind::promote, raw(other)));
}

}  // namespace quoris::control
