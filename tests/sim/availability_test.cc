// The checks of availability, and the durations that they depend on.
#include <catch2/catch.hpp>
#include <memory>
#include <string>

#include "base/planted.h"
#include "base/units.h"
#include "cluster/member/contract/request.h"
#include "cluster/member/control_timing.h"
#include "sim/clients/scripted_client.h"
#include "sim/search/drawn_timing.h"
#include "sim/search/swarm.h"
#include "tests/sim/runs.h"

namespace quoris::sim {
namespace {

// Cuts the first node off from the other nodes or from the clients, and tells no checker.
class UnannouncedCut final : public Observer {
 public:
  UnannouncedCut(World& world, bool cuts_clients) {
    world.queue().schedule_at(5 * kUsPerSecond, [&world, cuts_clients] {
      const HostId node = world.machine(0).host();
      for (size_t i = 1; i < world.network().hosts(); ++i) {
        if ((i >= world.nodes()) != cuts_clients) continue;
        const auto other = static_cast<HostId>(i);
        world.network().cut(node, other);
        world.queue().schedule(3 * kUsPerSecond,
                               [&world, node, other] { world.network().mend(node, other); });
      }
    });
  }
};

TEST_CASE("service: an error or a long wait that no fault explains is reported", "[sim]") {
  const bool cuts_clients = GENERATE(false, true);
  SimOptions options = options_of({"--shared", "--faults", "none", "--time", "10s", "--partitions",
                                   "2", "--scenario", "failover", "--replication-factor", "2"});
  const SimReport report = run_simulation(options, 1, [&](World& world) {
    return std::make_unique<UnannouncedCut>(world, cuts_clients);
  });
  INFO(complaints_of(report));
  CHECK(is_complaint_of(report, "service", "an error without a fault") == !cuts_clients);
  if (cuts_clients) CHECK(is_complaint_of(report, "service", "starvation"));
}

SimOptions liveness_options(const std::string& kind) {
  return options_of({"--search", "--scenario", "liveness-" + kind, "--nodes", "3", "--partitions",
                     "4", "--replication-factor", "3"});
}

TEST_CASE("liveness: the healthy core is served beside each kind of lasting fault", "[sim]") {
  const std::string kind = GENERATE("disk", "flap", "links", "mtu", "pairs", "rack", "slow");
  // The rate is not judged if the seed breaks a link of every core node.
  bool is_judged = false;
  for (uint64_t seed = 1; seed <= 10 && !is_judged; ++seed) {
    const SimReport report = run_simulation(liveness_options(kind), seed);
    INFO(kind << ", " << complaints_of(report));
    CHECK(report.passed());
    is_judged = report.reached.contains("sim: a healthy core is judged beside a lasting fault");
  }
  CHECK(is_judged);
}

TEST_CASE("liveness: errors and delays that a sick node causes are reported", "[sim]") {
  if (!kHasPlantedBugs) return;
  const auto [kind, words] =
      GENERATE(table<std::string, std::string>({{"mtu", "fails with"}, {"slow", "former rate"}}));
  SimOptions options = liveness_options(kind);
  options.plant = "health: a sick node keeps its partitions";
  CHECK(seed_that_finds(options, {.checker = "liveness", .words = words}, {.count = 10}));
}

TEST_CASE("timing: a violated relation is named", "[sim]") {
  member::Timing table;
  CHECK(member::violated_relation(table, {}).empty());
  table.pending_notice_interval_us = member::Timeouts::kDefaultUs;
  CHECK_THAT(std::string(member::violated_relation(table, {})),
             Catch::Contains("pending_notice_interval_us"));
}

TEST_CASE("timing: drawn durations keep their relations, and last for one run", "[sim]") {
  const SimOptions asked = options_of({});
  size_t other_ticks = 0;
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    REQUIRE(member::timing().tick_us == member::Timing().tick_us);
    const ScopedTiming timing(draw_options(asked, seed));
    REQUIRE(member::violated_relation(member::timing(), {}).empty());
    REQUIRE(member::fits_control(member::timing(), {}));
    if (member::timing().tick_us != member::Timing().tick_us) ++other_ticks;
  }
  CHECK(other_ticks > 0);
}

TEST_CASE("request-timeout: it decides when a command without a primary fails", "[sim]") {
  World world({.nodes = 3,
               .is_cluster = true,
               .shares_data = true,
               .settings = {{"protected-mode", "no"}},
               .partitions = 8,
               .replication_factor = 1});
  world.start();
  world.queue().run_until(5 * kUsPerSecond);
  const topology::ClusterMap& map = world.machine(0).member()->map();
  std::string key = "k";
  while (map.find(map.partition_of(key_slot::slot_of(key)))->primary.node !=
         world.machine(2).member()->number()) {
    key += 'k';
  }
  world.machine(2).kill();
  world.queue().run_until(8 * kUsPerSecond);
  ScriptedClient client(world);
  client.pin(0);
  const auto ask = [&](const Words& command) {
    Replies got;
    client.send(
        {command}, [&](const Replies& replies) { got = replies; }, 60 * kUsPerSecond);
    while (got.empty()) world.queue().run_until(world.now_us() + kUsPerMs);
    return got[0];
  };
  const auto set = [&](uint64_t us) {
    return ask({"CLUSTER", "CONFIG", "LOCAL", "request-timeout", std::to_string(us / kUsPerMs)})
        .is_ok();
  };
  const auto check_fails_after = [&](uint64_t us) {
    const Reply reply = ask({"INCR", key});
    CHECK(reply.code() == "NOPRIMARY");
    CHECK(reply.ended_us - reply.sent_us >= us);
    CHECK(reply.ended_us - reply.sent_us < us + 100 * kUsPerMs);
  };
  using member::Timeouts;
  CHECK_FALSE(set(Timeouts::kMinUs - kUsPerMs));
  CHECK_FALSE(set(Timeouts::kMaxUs + kUsPerMs));
  check_fails_after(Timeouts::kDefaultUs);
  for (const uint64_t us : {Timeouts::kMinUs, Timeouts::kMaxUs}) {
    REQUIRE(set(us));
    check_fails_after(us);
  }
}

}  // namespace
}  // namespace quoris::sim
