// Growable clusters as far as control goes: founding, and the leader's part.
#include <catch2/catch.hpp>
#include <utility>

#include "cluster/topology/split.h"
#include "tests/cluster/control/shared_world.h"
#include "tests/fails_with.h"

namespace quoris::control::testing::growable_test {

using topology::SplitPhase;

struct GrowableWorld : SharedWorld {
  explicit GrowableWorld(size_t nodes) : SharedWorld(nodes, 0) {
    founder().capacity = 8;
    founder().settings = {{"auto-split", "yes"}};
  }

  StartConfig& founder() { return world.node(0).config; }

  // Members confirm the phases before `wanted`. Returns the milliseconds until the map has it.
  uint64_t reach(SplitPhase wanted) {
    const auto step = [&] {
      for (size_t i = 0; i < world.size(); ++i) {
        const topology::SplitState state = topology::split_state(world.control(i).map());
        if (state.phase < wanted) world.node(i).member().confirm_split_phase(state.since);
      }
      return topology::split_state(map()).phase == wanted;
    };
    return world.until(step, 20'000, "the phase");
  }
};

TEST_CASE("growable: a cluster that would split at once starts sharded", "[control]") {
  GrowableWorld shared(1);
  StartConfig& config = shared.founder();
  std::string expected = "8 (1 until the split)";
  SECTION("as many nodes as replicas") { config.settings = {{"bootstrap-expect", "3"}}; }
  SECTION("spares") { config.settings = {{"bootstrap-expect", "4"}, {"auto-split", "no"}}; }
  SECTION("more nodes than replicas") {
    config.settings = {{"bootstrap-expect", "3"}};
    config.replication_factor = 2;
    expected = "8";
  }
  SECTION("slots") {
    config.serves_slots = true;
    expected = "8";
  }
  SECTION("slots without auto-split") {
    config.serves_slots = true;
    config.settings.clear();
  }
  SECTION("an explicit count") {
    config.partitions = 1;
    expected = "1";
  }
  shared.world.start_all();
  CHECK(topology::describe_partition_count(shared.map()) == expected);
}

TEST_CASE("growable: a restart and a join compare their flag with the capacity", "[control]") {
  GrowableWorld shared(3);
  shared.world.node(1).config.partitions = 8;
  shared.world.node(2).config.partitions = 1;
  shared.world.start_all();
  shared.world.advance_ms(3'000);
  CHECK(shared.world.control(1).is_member());
  CHECK(shared.world.node(2).has_logged("1 until the split"));
  shared.kill(0);
  shared.founder().partitions = 1;
  CHECK_FALSE(shared.world.node(0).start());
  shared.founder().partitions = 8;
  shared.restart(0);
  CHECK(topology::is_unsplit(shared.world.control(0).map()));
}

TEST_CASE("growable: nodes with the same seeds create one partition", "[control]") {
  GrowableWorld shared(2);
  ControlWorld& world = shared.world;
  for (size_t i = 0; i < 2; ++i) {
    world.node(i).config.seeds = {{.host = world.node(0).address(), .port = kClusterPort},
                                  {.host = world.node(1).address(), .port = kClusterPort}};
    world.node(i).config.bootstraps_with_seeds = true;
  }
  world.start_all();
  world.until([&] { return world.is_settled(); }, 10'000, "one cluster");
  CHECK(shared.map().partitions.size() == 1);
}

TEST_CASE("growable: the leader ends a stalled attempt, and retries with backoff", "[control]") {
  fails_with("split: a stalled attempt is never ended");
  fails_with("split: it is retried without backoff");
  GrowableWorld shared(4);
  shared.world.start_all();
  shared.reach(SplitPhase::holding);
  CHECK(shared.reach(SplitPhase::none) < 1'200);
  CHECK(shared.reach(SplitPhase::sealed) > 1'900);
  CHECK(shared.world.node(1).has_logged("requests or hints are still open on 4 nodes"));
  CHECK(shared.reach(SplitPhase::none) < 1'200);
  CHECK(shared.reach(SplitPhase::sealed) > 3'900);
  shared.world.advance_ms(1'500);  // the leader has become more patient
  for (size_t i = 0; i < 4; ++i) {
    shared.world.node(i).member().confirm_split_phase(topology::split_state(shared.map()).since);
  }
  shared.rest(4);
  CHECK(shared.primacies(shared.map().members.back().name) > 0);
}

}  // namespace quoris::control::testing::growable_test
