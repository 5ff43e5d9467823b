// One slow link from the leader: docs/internals/load.md, "Node health".
#include <catch2/catch.hpp>

#include "cluster/control/control.h"
#include "cluster/topology/degraded.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::slow_link_test {
namespace {

// The leader's packets to kPrimaryX wait 150 ms, as in the queue of a saturated link. The client's
// requests don't use that link.
struct SlowLeaderLink {
  SlowLeaderLink() {
    world.network().set_quality(leader.host(), world.machine(kPrimaryX).host(),
                                {.latency_us = 150'000});
    cluster.run(6'000);
    REQUIRE_FALSE(
        topology::is_degraded(leader.member()->map(), world.machine(kPrimaryX).member()->number()));
  }

  // Returns once the client's node has the new map.
  void change_map() {
    const LogIndex before = leader.member()->map().version;
    leader.post([](control::Control& control) {
      control.propose(topology::SetSetting{.name = "unused", .value = "1"},
                      [](const control::ProposalResult& /*result*/) {});
    });
    cluster.run_until("the new map",
                      [&] { return world.machine(kReplica1).member()->map().version > before; });
  }

  bool writes_promptly() {
    client.send("SET x 1");
    const bool is_prompt = client.has_reply();
    REQUIRE(client.replies() == "OK");
    return is_prompt;
  }

  ScriptedCluster cluster;
  World& world = cluster.world();
  Machine& leader = world.machine(kCoordinator);
  Connection& client = cluster.connect(kReplica1);
};

TEST_CASE("slow link: a new map does not delay requests that avoid the link", "[sim][stories]") {
  tell("health: the map waits for a slow link", [] {
    SlowLeaderLink link;
    REQUIRE(link.writes_promptly());
    link.change_map();
    return link.writes_promptly();
  });
}

TEST_CASE("slow link: the map still arrives if no relay delivers it", "[sim][stories]") {
  SlowLeaderLink link;
  Machine& primary = link.world.machine(kPrimaryX);
  for (const Role other : {kReplica1, kReplica2, kSequencer, kPrimaryY}) {
    link.world.network().cut(link.world.machine(other).host(), primary.host());
  }
  link.change_map();
  const LogIndex version = link.leader.member()->map().version;
  REQUIRE(primary.member()->map().version < version);
  link.cluster.run(200);
  CHECK(primary.member()->map().version >= version);
}

}  // namespace
}  // namespace quoris::sim::stories::slow_link_test
