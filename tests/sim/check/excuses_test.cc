// An excuse counts only when it suppresses a complaint.
#include "sim/check/excuses.h"

#include <catch2/catch.hpp>

#include "base/units.h"
#include "sim/check/availability_checker.h"
#include "sim/check/health_checker.h"
#include "sim/check/progress_checker.h"
#include "sim/clients/workload.h"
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
  FaultPointHits hits{world};
  ProgressChecker checker{world, disturbances, hits};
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

TEST_CASE("excuses: a fault point excuses only what it can have hit", "[sim]") {
  Bench bench;
  const auto fire = [&bench](std::string_view point) {
    bench.world.note_turn(&bench.world.machine(0));
    bench.hits.note_mark(point);
  };
  const ReplyEvent uncertain{.command = "SET", .error = "UNCERTAIN"};
  const ReplyEvent at_all{.command = "SET", .error = "UNAVAILABLE", .is_at_all = true};

  fire("data: a batch is cut short");
  fire("member: a primary hands over without need");
  CHECK_FALSE(bench.hits.explains(uncertain));
  CHECK_FALSE(bench.hits.explains(at_all));

  fire("data: a replica drops out of sync");
  CHECK(bench.hits.explains(at_all));
  CHECK(bench.hits.explains(
      {.command = "MSET",
       .error = "UNCERTAIN the command was applied to only some of the keys: UNAVAILABLE",
       .is_at_all = true}));
  CHECK_FALSE(bench.hits.explains({.command = "SET", .error = "UNAVAILABLE"}));
  CHECK_FALSE(bench.hits.explains(uncertain));

  fire("data: a write outlasts its timeout");
  CHECK(bench.hits.explains(uncertain));
  CHECK_FALSE(bench.hits.explains({.node = 1, .command = "SET", .error = "UNCERTAIN"}));
  CHECK_FALSE(bench.hits.explains({.command = "SET", .error = "LOADING"}));

  bench.world.queue().run_until(Bench::kCalmUs);
  for (ReplyEvent later : {uncertain, at_all}) {
    later.sent_us = Bench::kCalmUs;
    CHECK_FALSE(bench.hits.explains(later));
  }
}

TEST_CASE("excuses: a replica out of sync excuses only refusals at ALL of its own keys", "[sim]") {
  World world(
      {.nodes = 4, .is_cluster = true, .shares_data = true, .settings = {}, .partitions = 8});
  const Disturbances disturbances(4);
  const FaultPointHits hits(world);
  world.start();
  world.queue().run_until(5 * kUsPerSecond);
  REQUIRE(is_healthy(world));
  const topology::ClusterMap map = *newest_map(world);
  // The dead node has no replica of partition 0, which transactions need beside their keys.
  const NodeNumber dead = std::ranges::find_if(map.members, [&](const topology::Member& member) {
                            return !topology::contains(map.partitions[0].replicas, member.number);
                          })->number;
  const auto find_key = [&](bool is_on_dead_node) {
    std::string key = "k";
    while (topology::contains(map.find(final_partition_of(world, key))->replicas, dead) !=
           is_on_dead_node) {
      key += 'k';
    }
    return key;
  };
  const Action write{.kind = ActionKind::write, .target = find_key(true)};
  const Action read{.kind = ActionKind::read, .target = write.target};
  const Action healthy_write{.kind = ActionKind::write, .target = find_key(false)};
  machine_of(world, dead)->kill();

  const auto is_reported = [&](const std::vector<Action>& actions, const std::string& error,
                               bool is_at_all = true) {
    Request request;
    request.operation.actions = actions;
    request.operation.is_at_all = is_at_all;
    request.operation.node = machine_of(world, map.partitions[0].primary.node)->index();
    request.operation.invoked_us = request.operation.ended_us = world.now_us();
    resp::Value reply;
    reply.kind = resp::Value::Kind::error;
    reply.text = error;
    take_reply(request, reply);
    AvailabilityChecker checker(world, disturbances, hits);
    Observer& observer = checker;
    for (uint64_t i = 0; i < AvailabilityChecker::kOperationsMin; ++i) {
      observer.on_operation(request.operation);
    }
    observer.on_end();
    return !checker.complaints().empty();
  };
  const std::string in_part = "UNCERTAIN the command was applied to only some of the keys: ";
  CHECK_FALSE(is_reported({write}, "UNAVAILABLE"));
  CHECK_FALSE(is_reported({read}, "NOPRIMARY"));
  CHECK_FALSE(is_reported({healthy_write, write}, in_part + "UNAVAILABLE ALL needs every replica"));

  CHECK(is_reported({healthy_write}, "UNAVAILABLE"));
  CHECK(is_reported({write}, "UNAVAILABLE", false));
  CHECK(is_reported({write}, "UNCERTAIN"));
  CHECK(is_reported({write}, "NOPRIMARY"));
  CHECK(is_reported({read}, "UNAVAILABLE"));
  CHECK(is_reported({healthy_write, write}, in_part + "NOPRIMARY"));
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
