// Indexes decide readiness and rank primaries: docs/internals/search.md.
#include <fmt/format.h>

#include <algorithm>
#include <catch2/catch.hpp>

#include "cluster/member/replication.h"
#include "search/memory_account.h"
#include "server/storage/indexing.h"
#include "sim/clients/scripted_client.h"
#include "sim/cluster_looks.h"
#include "sim/scenarios/platform/fleet.h"
#include "tests/cluster/data/story.h"

namespace quoris::sim::stories::index_states_test {
namespace {

using data::testing::tell;
using search::kIndexRefusalPoint;
using search::kStalledBuildPoint;
using search::kStalledLinkingPoint;

constexpr int kDocuments = 100;

// Three nodes with one index. Unlike a ScriptedCluster, they balance and refill by themselves.
class Trio final : private FaultPoints {
 public:
  // `point` fires on all nodes once the index is current, so it affects only those that restart.
  explicit Trio(std::string_view point, uint16_t partitions = 1)
      : world_({.nodes = 3,
                .is_cluster = true,
                .shares_data = true,
                .settings = {{"protected-mode", "no"}, {"save", ""}},
                .partitions = partitions,
                .replication_factor = 3,
                .link = {.latency_us = 200}}) {
    installed = this;
    for (size_t node = 0; node < 3; ++node) {
      machine(node).disk().set_latency([] { return uint64_t{200}; });
      machine(node).deploy();
      run_until([&] { return replicator_of(machine(node)) != nullptr; });
    }
    run_until([this] { return is_ready(0) && is_ready(1) && is_ready(2); });
    run(1000);
    for (int i = 0; i < kDocuments; ++i)
      ask(0, {"HSET", fmt::format("d{}", i), "v", std::to_string(1000 + i)});
    ask(0, {"FT.CREATE", "i", "SCHEMA", "v", "VECTOR", "HNSW", "8", "TYPE", "FLOAT32", "DIM", "1",
            "DISTANCE_METRIC", "L2", "EF_CONSTRUCTION", "4"});
    run(1000);
    REQUIRE((leads(0) && answers(0)));
    point_ = point;
  }

  ~Trio() override { installed = nullptr; }

  void end_fault() { point_ = {}; }

  Machine& machine(size_t node) { return world_.machine(node); }

  void run(uint64_t ms) { world_.queue().run_until(world_.now_us() + ms * 1000); }

  bool holds_within(uint64_t ms, const std::function<bool()>& holds) {
    for (; ms > 0 && !holds(); ms -= 5) run(5);
    return holds();
  }

  void run_until(const std::function<bool()>& holds) { REQUIRE(holds_within(20'000, holds)); }

  Reply ask(size_t node, const Words& command) {
    Replies replies;
    client_.pin(node);
    client_.send({command}, [&replies](const Replies& all) { replies = all; });
    run_until([&replies] { return !replies.empty(); });
    client_.reconnect();
    return replies[0];
  }

  bool answers(size_t node) {
    const Reply reply = ask(node, {"FT.SEARCH", "i", "*", "LIMIT", "0", "0", "TIMEOUT", "50"});
    return reply.is_ok() && reply.value.items[0].integer == kDocuments;
  }

  bool is_ready(size_t node) { return probe_readiness(machine(node)).empty(); }

  bool leads(size_t node) {
    return std::ranges::any_of(newest_map(world_)->partitions, [&](const auto& one) {
      return machine_of(world_, one.primary.node) == &machine(node);
    });
  }

  void stop(size_t node, bool is_clean = false) {
    machine(node).keep_down();
    is_clean ? machine(node).stop_cleanly() : machine(node).kill();
    run_until([&] { return machine(node).state() == Machine::State::idle; });
  }

  // Waits until the node's replicas are in sync, and gossip has spread.
  void start(size_t node) {
    machine(node).let_start();
    run_until([&] {
      return replicator_of(machine(node)) != nullptr &&
             machine(node).node()->runtime().replication()->is_ready();
    });
    run(500);
  }

  void restart(size_t node) {
    stop(node);
    start(node);
  }

 private:
  bool fires(std::string_view name) override { return name == point_; }

  bool is_enabled(std::string_view name) override { return name == "search: few unlinked vectors"; }

  void note_reached(std::string_view /*name*/) override {}

  void note_broken(std::string_view condition, std::string_view /*file*/, int /*line*/) override {
    FAIL_CHECK(condition);
  }

  World world_;
  ScriptedClient client_{world_};
  std::string_view point_;
};

TEST_CASE("index states: a failover or a stop prefers a replica with its index", "[sim][stories]") {
  const bool is_clean = GENERATE(false, true);
  tell("search: indexes don't rank primaries", [is_clean] {
    Trio trio(kStalledBuildPoint);
    trio.restart(1);
    trio.stop(0, is_clean);
    trio.run_until([&] { return trio.leads(1) || trio.leads(2); });
    return trio.leads(2);
  });
}

TEST_CASE("index states: a failover does not wait for any index", "[sim][stories]") {
  const bool fails = GENERATE(false, true);
  Trio trio(fails ? kIndexRefusalPoint : kStalledBuildPoint);
  trio.restart(1);
  trio.restart(2);
  CHECK(trio.is_ready(1) == fails);
  trio.stop(0);
  CHECK(trio.holds_within(5000, [&] { return trio.leads(1) || trio.leads(2); }));
  CHECK(trio.ask(1, {"SET", "a", "1"}).is_ok());
}

TEST_CASE("index states: a primary without its index hands over", "[sim][stories]") {
  const bool fails = GENERATE(false, true);
  tell("search: a primary without its index keeps its partitions", [fails] {
    Trio trio(fails ? kIndexRefusalPoint : kStalledBuildPoint, 4);
    trio.restart(1);  // too quickly for a failover
    trio.run(3000);
    return trio.answers(0);
  });
}

TEST_CASE("index states: balancing waits for a restarted node's index", "[sim][stories]") {
  const bool fails = GENERATE(false, true);
  tell("search: balancing ignores indexes", [fails] {
    Trio trio(fails ? kIndexRefusalPoint : kStalledBuildPoint, 4);
    trio.stop(1, true);
    trio.start(1);
    const bool leads_early = trio.holds_within(3000, [&] { return trio.leads(1); });
    trio.end_fault();
    trio.run_until([&] { return trio.leads(1) && trio.is_ready(1); });
    return !leads_early;
  });
}

TEST_CASE("index states: a refilled node waits for its graph", "[sim][stories]") {
  const auto story = [] {
    Trio trio(kStalledLinkingPoint);
    trio.stop(1, true);
    trio.machine(1).wipe();
    trio.start(1);
    const bool is_ready_early = trio.holds_within(5000, [&] { return trio.is_ready(1); });
    trio.end_fault();
    trio.run_until([&] { return trio.is_ready(1); });
    return !is_ready_early;
  };
  tell("search: a refilled node is ready without its index", story);
  tell("search: readiness ignores graphs", story);
}

TEST_CASE("index states: no node waits for a graph that all lack", "[sim][stories]") {
  tell("search: readiness always waits for graphs", [] {
    Trio trio(kStalledLinkingPoint);
    for (size_t node = 0; node < 3; ++node) trio.restart(node);
    return trio.is_ready(0) && trio.is_ready(1) && trio.is_ready(2) && trio.answers(0);
  });
}

TEST_CASE("index states: a replica without its graph passes queries on", "[sim][stories]") {
  tell("search: a replica without its graph answers", [] {
    Trio trio(kStalledLinkingPoint);
    trio.restart(1);
    REQUIRE(trio.answers(1));
    const std::string info = trio.ask(1, {"INFO", "replication"}).value.text;
    return info.find("local_replica_reads:0") != std::string::npos;
  });
}

}  // namespace
}  // namespace quoris::sim::stories::index_states_test
