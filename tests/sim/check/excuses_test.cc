// An excuse counts only when it suppresses a complaint.
#include "sim/check/excuses.h"

#include <catch2/catch.hpp>

#include "base/units.h"
#include "sim/check/health_checker.h"
#include "sim/check/progress_checker.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim::excuses_test {
namespace {

// A standalone node with a fault at time 0.
struct Bench {
  static constexpr uint64_t kCalmUs = 2 * Disturbances::kGraceUs;

  Bench() { disturbances.add(0, 0, 0); }

  void add(size_t count, Outcome outcome, uint64_t at_us) {
    Operation operation;
    operation.outcome = outcome;
    operation.invoked_us = operation.ended_us = at_us;
    for (size_t i = 0; i < count; ++i) observer.on_operation(operation);
  }

  World world{World::Options()};
  Disturbances disturbances{1};
  ProgressChecker checker{world, disturbances, false};
  Observer& observer = checker;
};

TEST_CASE("excuses: neither a success nor a complaint counts", "[sim]") {
  Bench bench;
  bench.observer.on_quiet();
  bench.add(5, Outcome::ok, 0);
  bench.add(2, Outcome::refused, 0);
  bench.add(1, Outcome::refused, Bench::kCalmUs);
  CHECK(bench.world.excuses() == ExcuseCounts{{Excuse::progress_own_node, 2}});
  CHECK(bench.checker.complaints().size() == 1);
}

TEST_CASE("excuses: failures count only if the success rate would not allow them", "[sim]") {
  const auto counts_after = [](size_t failures) {
    Bench bench;
    bench.add(failures, Outcome::refused, 0);
    bench.add(95, Outcome::ok, Bench::kCalmUs);
    bench.observer.on_end();
    return bench.world.excuses();
  };
  CHECK(counts_after(5).empty());
  CHECK(counts_after(6) == ExcuseCounts{{Excuse::progress_own_node, 6}});
}

TEST_CASE("excuses: neither flapping nor an earlier mark explains a degraded member", "[sim]") {
  using enum topology::Degradation;
  World world({.nodes = 3, .is_cluster = true, .shares_data = true, .settings = {}});
  const Disturbances disturbances(3);
  HealthChecker checker(world, disturbances);
  world.start();
  world.queue().run_until(3 * kUsPerSecond);
  Machine& leader = *leader_of(world);
  for (const topology::Degradation reason : {flapping, none, slow}) {
    leader.post([reason](control::Control& control) {
      control.propose(topology::mark_degraded(NodeNumber{2}, reason),
                      [](const auto& /*result*/) {});
    });
    world.queue().run_until(world.now_us() + 200 * kUsPerMs);
    checker.on_turn(leader);
  }
  CHECK(checker.complaints().size() == 2);
}

}  // namespace
}  // namespace quoris::sim::excuses_test
