#include "cluster/topology/departures.h"

#include <catch2/catch.hpp>

#include "tests/cluster/topology/test_cluster.h"

namespace quoris::topology::testing {
namespace {

constexpr NodeNumber kDeparting{3};

// Three members; the third one has left with LEAVE, and is down.
struct DownLeaver : TestCluster {
  DownLeaver() : TestCluster(8) {
    join();
    join();
    settle();
    must(mark_leaving(map, kDeparting).value());
    depart(kDeparting);
    set_state(kDeparting, MemberState::down);
  }

  [[nodiscard]] bool removed() const { return is_removed(map, *map.find(kDeparting)); }

  [[nodiscard]] bool given_up() const { return is_given_up(map, *map.find(kDeparting)); }
};

}  // namespace

TEST_CASE("departures: a leaving member that is down is given up only step by step", "[topology]") {
  DownLeaver cluster;
  CHECK_FALSE(cluster.removed());
  CHECK_FALSE(cluster.given_up());
  cluster.must(mark_removed(cluster.map, kDeparting).value());
  CHECK(cluster.removed());
  CHECK_FALSE(cluster.given_up());
  cluster.must(mark_given_up(cluster.map, kDeparting).value());
  CHECK(cluster.removed());
  CHECK(cluster.given_up());

  CHECK(forget_former_members(cluster.map, KeyLifetime::member).empty());
  cluster.fail_over();
  cluster.settle();
  for (const MapChange& change : forget_former_members(cluster.map, KeyLifetime::member))
    cluster.must(change);
  CHECK(cluster.map.settings.empty());
}

TEST_CASE("departures: FORCE is void if the member returns or the removal is cancelled",
          "[topology]") {
  DownLeaver cluster;
  const MapChange force = mark_given_up(cluster.map, kDeparting).value();
  const bool is_applied_late = GENERATE(false, true);
  if (!is_applied_late) cluster.must(force);
  SECTION("it returns, and goes down again") {
    cluster.set_state(kDeparting, MemberState::up);
    cluster.set_state(kDeparting, MemberState::down);
  }
  SECTION("CANCEL, and REMOVE without FORCE") {
    cluster.must(SetDeparting{.member = cluster.seen(kDeparting), .departs = false});
    cluster.depart(kDeparting);
  }
  if (is_applied_late) cluster.must(force);
  CHECK_FALSE(cluster.given_up());
}

TEST_CASE("departures: a successor gives its predecessor up once", "[topology]") {
  DownLeaver cluster;
  Newcomer successor = newcomer(raw(kDeparting));
  successor.identity = identity_of(99);
  cluster.must(AddMember{.newcomer = successor});
  CHECK(cluster.given_up());
  cluster.must(mark_returned(cluster.map, *cluster.map.find(kDeparting)).value());
  cluster.set_state(kDeparting, MemberState::up);
  cluster.set_state(kDeparting, MemberState::down);
  CHECK(cluster.removed());
  CHECK_FALSE(cluster.given_up());
}

}  // namespace quoris::topology::testing
