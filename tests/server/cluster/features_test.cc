// A member's answers about features follow the releases in the map.
#include "cluster/topology/features.h"

#include <catch2/catch.hpp>

#include "tests/server/cluster/three_members.h"

namespace quoris::server::features_test {

TEST_CASE("features: the cached answer follows a member's release", "[server]") {
  constexpr auto kFeature = topology::Feature::stored_key_groups;
  ThreeMembers members;
  member::Member& first = members.world.node(0).member();
  const member::Replication& replication = members.machine(0).node().shared_data()->replication();
  CHECK(first.supports(kFeature));
  CHECK(replication.supports(kFeature));

  const NodeNumber third = members.world.node(2).member().number();
  members.kill(2);
  REQUIRE(members.run_until(
      [&] { return first.map().find(third)->state == topology::MemberState::down; }, 30'000));
  for (const std::string_view release : {std::string_view("0.1.0"), topology::kThisRelease}) {
    const BootNumber boot{raw(first.map().find(third)->boot) + 1};
    first.propose(
        topology::AnnounceBoot{.number = third, .boot = boot, .program = std::string(release)},
        [](const auto& /*result*/) {});
    REQUIRE(members.run_until([&] { return first.map().find(third)->program == release; }));
    CHECK(first.supports(kFeature) == (release == topology::kThisRelease));
    CHECK(replication.supports(kFeature) == (release == topology::kThisRelease));
  }
}

}  // namespace quoris::server::features_test
