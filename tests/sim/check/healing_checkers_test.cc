// The checkers of moves and of quarantine notice harm that is done behind their backs.
#include <catch2/catch.hpp>

#include "sim/check/quarantine_checker.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/platform/ballast.h"
#include "sim/scenarios/platform/move_checker.h"
#include "sim/scenarios/platform/volumes.h"

namespace quoris::sim::healing_checkers_test {

struct WatchedFleet {
  explicit WatchedFleet(const std::string& flag = "maxmemory", const std::string& value = "2mb") {
    fleet.declare(flag, value);
    world.add_observer(moves);
    world.add_observer(quarantine);
    world.start();
    run(5);
    REQUIRE(is_healthy(world));
  }

  void run(uint64_t seconds) { world.queue().run_until(world.now_us() + seconds * kUsPerSecond); }

  World world{{.nodes = 3,
               .is_cluster = true,
               .shares_data = true,
               .settings = {{"protected-mode", "no"}, {"bootstrap-expect", "3"}},
               .partitions = 1}};
  Fleet fleet{world};
  MoveChecker moves{world, fleet};
  QuarantineChecker quarantine{world};
};

std::string first_complaint(const Checker& checker) {
  return checker.complaints().empty() ? "none" : checker.complaints().front();
}

TEST_CASE("move checker: only a fault may cost a partition its majority", "[sim]") {
  const bool is_fault = GENERATE(false, true);
  WatchedFleet site;
  if (is_fault) site.fleet.note(site.world.machine(0), "kills it");
  site.world.machine(0).kill();
  site.world.machine(1).kill();
  site.run(4);
  CHECK_THAT(first_complaint(site.moves), Catch::Contains(is_fault ? "none" : "serving majority"));
}

TEST_CASE("move checker: it notices -OOM, which ballast alone does not cause", "[sim]") {
  WatchedFleet site;
  Ballast ballast(site.world, {"tag"}, false);
  ballast.load();
  site.run(1);
  REQUIRE(ballast.is_loaded());
  CHECK(first_complaint(site.moves) == "none");
  ScriptedClient client(site.world);
  for (const char* key : {"first", "second"}) {
    client.send({{"SET", key, std::string(500'000, 'x')}}, [](const Replies& /*replies*/) {});
    site.run(1);
  }
  CHECK_THAT(first_complaint(site.moves), Catch::Contains("OOM"));
}

TEST_CASE("move checker: it notices a node above its memory limit", "[sim]") {
  const WatchedFleet site("memory-limit", "15mb");
  CHECK_THAT(first_complaint(site.moves), Catch::Contains("memory-limit"));
}

TEST_CASE("quarantine checker: a quarantine needs an injected reason", "[sim]") {
  const bool is_expected = GENERATE(false, true);
  WatchedFleet site;
  Machine& machine = site.world.machine(2);
  const VolumeSnapshot snapshot = snapshot_volume(machine);
  machine.kill();
  machine.start_soon();
  site.run(4);
  machine.kill();
  SimRng rng = site.world.rng_for("test");
  roll_back_volume(machine, snapshot, rng);
  if (is_expected) machine.expect_rejoin();
  machine.start_soon();
  site.run(3);
  CHECK_THAT(first_complaint(site.quarantine), Catch::Contains(is_expected ? "none" : "node 3"));
}

}  // namespace quoris::sim::healing_checkers_test
