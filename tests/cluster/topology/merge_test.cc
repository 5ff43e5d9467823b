// From keys of each member's own to data that the cluster keeps together.
#include "cluster/topology/merge.h"

#include <catch2/catch.hpp>
#include <vector>

#include "cluster/topology/departures.h"
#include "tests/cluster/topology/test_cluster.h"

namespace quoris::topology::testing {
namespace {

// All of them but one.
MergeStep step_without(const ClusterMap& map, uint16_t old) {
  return next_merge_step(map, [old](const Member& member) { return member.number != node(old); });
}

void carry_out(TestCluster& cluster) {
  const MergeStep step = step_without(cluster.map, 0);
  REQUIRE_FALSE(step.changes.empty());
  for (const MapChange& change : step.changes) cluster.must(change);
}

}  // namespace

TEST_CASE("merge: it begins when all members can, and ends when all have handed over",
          "[topology]") {
  TestCluster cluster(8);
  cluster.join();
  cluster.join();
  const MergeStep waits = step_without(cluster.map, 2);
  CHECK(waits.changes.empty());
  CHECK(waits.awaited == nodes({2}));
  CHECK_FALSE(cluster.map.shares_data());

  carry_out(cluster);
  CHECK(cluster.map.shares_data());
  CHECK(cluster.map.is_merging());
  for (const uint16_t number : std::vector<uint16_t>{3, 1, 2}) {
    const MergeStep step = step_without(cluster.map, 0);
    CHECK(step.changes.empty());
    CHECK(topology::contains(step.awaited, node(number)));
    CHECK_FALSE(has_handed_over(cluster.map, node(number)));
    cluster.must(handed_over(node(number)));
    CHECK(has_handed_over(cluster.map, node(number)));
  }
  carry_out(cluster);
  CHECK(cluster.map.shares_data());
  CHECK_FALSE(cluster.map.is_merging());

  // What they said is forgotten.
  carry_out(cluster);
  CHECK(cluster.map.settings.size() == 1);
  CHECK(step_without(cluster.map, 0).changes.empty());
}

TEST_CASE("merge: as many members as there may be can hand over", "[topology]") {
  TestCluster cluster(8);
  for (uint16_t number = 1; number <= kNodeNumberMax; ++number) {
    cluster.must(handed_over(node(number)));
  }
  CHECK(has_handed_over(cluster.map, node(kNodeNumberMax)));
}

TEST_CASE("merge: a member that was given up is not waited for", "[topology]") {
  TestCluster cluster(8);
  cluster.join();
  cluster.join();
  const bool is_early = GENERATE(true, false);
  if (!is_early) carry_out(cluster);
  cluster.set_state(node(2), MemberState::down);
  CHECK(step_without(cluster.map, 2).awaited.size() == (is_early ? 1 : 3));
  cluster.depart(node(2));
  CHECK(contains(step_without(cluster.map, 2).awaited, node(2)));
  cluster.must(mark_given_up(cluster.map, node(2)).value());
  if (is_early) carry_out(cluster);
  CHECK(awaited_members(cluster.map) == nodes({1, 3}));
}

}  // namespace quoris::topology::testing
