// Which announced losses the simulator allows, and for how long.
#include "sim/check/losses.h"

#include <catch2/catch.hpp>

#include "base/units.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {
namespace {

// A cluster of one node, which has formed.
struct LossesBench {
  static constexpr PartitionIndex kPartition{0};

  explicit LossesBench(bool is_discarded = true) {
    world.start();
    run_a_second();
    entry = newest_map(world)->partitions.at(0);
    if (is_discarded) observer.on_discarded(entry.primary.node);
  }

  void run_a_second() { world.queue().run_until(world.now_us() + kUsPerSecond); }

  void announce_loss() {
    observer.on_node_log(world.machine(0), LogLevel::warning,
                         "Partition 0: acknowledged writes may be lost");
  }

  World world{{.seed = 1, .is_cluster = true, .shares_data = true, .settings = {}}};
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
