// The feature gate: who supports a feature, and when its gate has to go.
#include "cluster/topology/features.h"

#include <catch2/catch.hpp>

#include "tests/cluster/topology/located_cluster.h"

namespace quoris::topology::testing::features_test {

TEST_CASE("features: every member counts, even one that is down", "[topology]") {
  CHECK_FALSE(supports(ClusterMap{}, Feature::stored_key_groups));
  LocatedCluster cluster({.racks = "abc"});
  CHECK(supports(cluster.map, Feature::stored_key_groups));
  cluster.map.members[2].state = MemberState::down;
  for (const char* release : {"0.6.0", "0.6.1-rc1", "0.10.0", "1.0.0"}) {
    cluster.map.members[2].program = release;
    CHECK(supports(cluster.map, Feature::stored_key_groups));
  }
  for (const char* release : {"0.1.0", "0.5.9", "", "7", "0.", ".7", "next"}) {
    cluster.map.members[2].program = release;
    CHECK_FALSE(supports(cluster.map, Feature::stored_key_groups));
  }
}

TEST_CASE("features: a gate lasts for one release, unless it reads stored data", "[topology]") {
  constexpr FeatureGate kGate{.since = "0.9.0"};
  STATIC_REQUIRE_FALSE(kGate.is_obsolete_in("0.9.0"));
  STATIC_REQUIRE_FALSE(kGate.is_obsolete_in("0.9.3"));
  STATIC_REQUIRE(kGate.is_obsolete_in("0.10.0"));
  STATIC_REQUIRE(kGate.is_obsolete_in("1.0.0"));
  constexpr FeatureGate kReader{.since = "0.9.0", .reads_stored_data = true};
  STATIC_REQUIRE_FALSE(kReader.is_obsolete_in("1.0.0"));
}

}  // namespace quoris::topology::testing::features_test
