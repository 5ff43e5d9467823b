// A returning node that has to install many partitions from files.
#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "base/units.h"
#include "sim/clients/scripted_client.h"
#include "sim/cluster_looks.h"
#include "sim/search/seeded_fault_points.h"
#include "tests/fails_with.h"

namespace quoris::sim::installations_test {
namespace {

// Returns how long that took.
uint64_t run_until_healthy(World& world) {
  const uint64_t began_us = world.now_us();
  do {
    world.queue().run_until(world.now_us() + 100 * kUsPerMs);
    REQUIRE(world.now_us() - began_us < 60 * kUsPerSecond);
  } while (!is_healthy(world));
  return world.now_us() - began_us;
}

void fill(World& world, ScriptedClient& client, size_t keys) {
  for (size_t i = 0; i < keys; ++i) {
    client.send({{"SET", fmt::format("key:{}", i), std::string(300, 'x')}},
                [](const Replies& replies) { REQUIRE(replies[0].is_ok()); });
  }
  while (!client.is_idle()) world.queue().run_until(world.now_us() + 10 * kUsPerMs);
}

TEST_CASE("installations: those that are queued don't slow the node", "[sim]") {
  fails_with("data: queued installations take a step in every turn");
  World world({.nodes = 3,
               .is_cluster = true,
               .shares_data = true,
               .settings = {{"protected-mode", "no"}, {"repl-backlog-size", "16kb"}},
               .partitions = 128});
  SeededFaultPoints points(world, true, false,
                           {"data: resyncs go in tiny slices", "data: resyncs are staged on disk"});
  static_cast<Observer&>(points).on_quiet();  // only the tiny limits apply
  ScriptedClient client(world);
  client.pin(0);
  world.start();
  run_until_healthy(world);
  fill(world, client, 500);
  Machine& returning = world.machine(2);
  returning.kill();
  world.queue().run_until(world.now_us() + 3 * kUsPerSecond);
  fill(world, client, 2'000);
  returning.start();
  // Each look at the clock takes simulated time, so this counts work.
  CHECK(run_until_healthy(world) < 3'800 * kUsPerMs);
}

}  // namespace
}  // namespace quoris::sim::installations_test
