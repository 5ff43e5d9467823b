// Which announced losses the simulator allows, and for how long.
#include "sim/check/losses.h"

#include <catch2/catch.hpp>

#include "base/units.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {
namespace {

// A cluster that has formed.
struct LossesBench {
  static constexpr PartitionIndex kPartition{0};

  explicit LossesBench(bool is_discarded = true, size_t nodes = 1)
      : world(
            {.seed = 1, .nodes = nodes, .is_cluster = true, .shares_data = true, .settings = {}}) {
    world.start();
    for (size_t i = 0; i < nodes; ++i) run_a_second();
    entry = newest_map(world)->partitions.at(0);
    if (is_discarded) observer.on_discarded(entry.primary.node);
  }

  void run_a_second() { world.queue().run_until(world.now_us() + kUsPerSecond); }

  void announce_loss() {
    observer.on_node_log(world.machine(0), LogLevel::warning,
                         "Partition 0: acknowledged writes may be lost");
  }

  World world;
  Losses losses{world, {}};
  Observer& observer = losses;
  topology::Partition entry;
};

TEST_CASE("losses: what a second founder announces is about another cluster", "[sim]") {
  LossesBench bench;
  bench.world.machine(0).start_without_seeds();
  bench.announce_loss();
  CHECK(bench.losses.of(LossesBench::kPartition).empty());
  CHECK(bench.losses.complaints().empty());
}

TEST_CASE("losses: dropped keys explain an announcement only after damage", "[sim]") {
  const bool has_damage = GENERATE(false, true);
  const bool has_dropped = GENERATE(false, true);
  LossesBench bench(false);
  if (has_damage) bench.losses.note_damage();
  if (has_dropped) {
    bench.observer.on_node_log(bench.world.machine(0), LogLevel::warning,
                               "Partition 0: this node's replica differs from the primary's");
  }
  bench.announce_loss();
  CHECK(bench.losses.complaints().empty() == (has_damage && has_dropped));
  CHECK(bench.losses.of(LossesBench::kPartition).empty());
}

TEST_CASE("losses: only a majority of broken starts explains an announcement", "[sim]") {
  LossesBench bench(false, 3);
  for (size_t i = 0; i < 3; ++i) bench.observer.on_turn(bench.world.machine(i));
  for (const size_t crashed : {1U, 2U}) {
    bench.observer.on_process(bench.world.machine(crashed), ProcessEvent::killed);
    bench.announce_loss();
    CHECK(bench.losses.complaints().size() == 1);
  }
  CHECK(bench.world.excuses() == ExcuseCounts{{Excuse::loss_broken_start, 1}});
}

TEST_CASE("losses: a failing disk explains an announcement from restart to recovery", "[sim]") {
  LossesBench bench(false);
  const auto complaints_after_loss = [&bench] {
    bench.announce_loss();
    return bench.losses.complaints().size();
  };
  bench.observer.on_turn(bench.world.machine(0));
  bench.observer.on_fault({.kind = FaultKind::full_disk, .detail = {}});
  CHECK(complaints_after_loss() == 1);
  bench.observer.on_process(bench.world.machine(0), ProcessEvent::started);
  CHECK(complaints_after_loss() == 1);
  bench.run_a_second();
  bench.observer.on_turn(bench.world.machine(0));
  CHECK(complaints_after_loss() == 2);
}

TEST_CASE("losses: one lasts while a discarded primary of an earlier epoch answers", "[sim]") {
  LossesBench bench;
  bench.announce_loss();
  REQUIRE(bench.losses.of(LossesBench::kPartition).size() == 1);
  const Losses::Loss& loss = bench.losses.of(LossesBench::kPartition).front();
  bench.run_a_second();

  bench.losses.note_reply(LossesBench::kPartition, bench.entry);
  CHECK(loss.until_us == loss.at_us);

  topology::Partition earlier = bench.entry;
  earlier.epoch = Epoch{raw(earlier.epoch) - 1};
  earlier.primary.node = NodeNumber{2};
  bench.losses.note_reply(LossesBench::kPartition, earlier);
  CHECK(loss.until_us == loss.at_us);

  bench.observer.on_discarded(earlier.primary.node);
  bench.losses.note_reply(LossesBench::kPartition, earlier);
  CHECK(loss.until_us == bench.world.now_us());
}

TEST_CASE("losses: a write is excused for as long as the discarded primary answers", "[sim]") {
  LossesBench bench;
  bench.announce_loss();
  for (int i = 0; i < 6; ++i) bench.run_a_second();
  CHECK_FALSE(bench.losses.excuses(LossesBench::kPartition, bench.world.now_us()));

  topology::Partition earlier = bench.entry;
  earlier.epoch = Epoch{raw(earlier.epoch) - 1};
  bench.losses.note_reply(LossesBench::kPartition, earlier);
  CHECK(bench.losses.excuses(LossesBench::kPartition, bench.world.now_us()));
}

}  // namespace
}  // namespace quoris::sim
