// How often an idle node works: docs/internals/architecture.md, "Idle nodes".
#include <catch2/catch.hpp>
#include <utility>

#include "cluster/member/member.h"
#include "node/node.h"
#include "sim/env/sim_env.h"
#include "tests/sim/stories/scripted_cluster.h"

namespace quoris::sim::stories::idle_nodes_test {
namespace {

constexpr uint64_t kUntilIdleMs = 3'000;
// Simulated work takes time, so the turns of one wake-up can be some milliseconds apart.
constexpr uint64_t kPauseMs = 10;

// Runs the cluster, and returns how often the node had a turn after a pause.
size_t wake_ups(ScriptedCluster& cluster, Role role, uint64_t ms) {
  const uint64_t& turns = cluster.world().machine(role).node()->modules().runtime.stats().turns;
  size_t count = 0;
  uint64_t paused_ms = kPauseMs;
  for (uint64_t passed = 0; passed < ms; ++passed) {
    const uint64_t before = turns;
    cluster.run(1);
    ++paused_ms;
    if (turns > before && std::exchange(paused_ms, 0) > kPauseMs) ++count;
  }
  return count;
}

TEST_CASE("idle nodes: a coalesced tick falls on a multiple, at least half a period away",
          "[sim][stories]") {
  constexpr uint64_t kPeriodUs = 100'000;
  SimEnv sim(1);
  sim.timers().set_coalesces_ticks(true);
  for (int i = 0; i < 40; ++i) {
    sim.timers().advance(4'999);
    const uint64_t delay_us = tick_delay_us(sim.env(), kPeriodUs);
    CHECK((sim.clock().monotonic_ns() / kNsPerUs + delay_us) % kPeriodUs == 0);
    CHECK(delay_us >= kPeriodUs / 2);
    CHECK(delay_us < kPeriodUs * 3 / 2);
  }
}

TEST_CASE("idle nodes: all ticks share ten wake-ups a second", "[sim][stories]") {
  ScriptedCluster cluster({.coalesces_ticks = true});
  cluster.connect().expect("SET x 1", "OK");
  cluster.run(kUntilIdleMs);
  for (const Role role : {kCoordinator, kPrimaryX, kReplica1}) {
    const size_t count = wake_ups(cluster, role, 1'000);
    CHECK(count >= 9);
    CHECK(count <= 12);
  }
}

TEST_CASE("idle nodes: a request without an answer restores the full rate", "[sim][stories]") {
  ScriptedCluster cluster({.coalesces_ticks = true});
  Connection& client = cluster.connect();
  cluster.run(kUntilIdleMs);
  const Hold& hold = cluster.hold<data::Request>(kCoordinator, {kPrimaryX});
  client.send("SET x 1");
  CHECK(wake_ups(cluster, kCoordinator, 100) >= 4);
  cluster.release(hold);
  CHECK(client.replies() == "OK");
}

TEST_CASE("idle nodes: a node that loses its lease ticks at the full rate", "[sim][stories]") {
  ScriptedCluster cluster({.coalesces_ticks = true});
  cluster.run(kUntilIdleMs);
  const member::Member& member = *cluster.world().machine(kPrimaryX).member();
  cluster.with_network_partition({kPrimaryX}, [&] {
    cluster.run_until("the end of the lease", [&] { return !member.has_lease(); });
    CHECK(wake_ups(cluster, kPrimaryX, 110) >= 4);
  });
}

}  // namespace
}  // namespace quoris::sim::stories::idle_nodes_test
