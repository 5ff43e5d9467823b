// `pubsub-disconnect-on-loss`: subscribers are disconnected once after an unplanned loss.
#include <catch2/catch.hpp>
#include <string>

#include "tests/fails_with.h"
#include "tests/sim/runs.h"
#include "tests/sim/wait_bench.h"

namespace quoris::sim::message_loss_test {
namespace {

// `waiter` subscribes at the first node, and `elsewhere` publishes at the second.
struct Bench : WaitBench {
  Bench() { ask(waiter, "SUBSCRIBE news"); }

  // Cuts the second node off from the others, or ends that.
  void cut(bool is_cut) {
    const HostId second_node = world.machine(1).host();
    for (const HostId other : {world.machine(0).host(), world.machine(2).host()}) {
      const auto change = is_cut ? &SimNetwork::cut : &SimNetwork::mend;
      (world.network().*change)(second_node, other);
      (world.network().*change)(other, second_node);
    }
  }

  // Resubscribes whenever the connection ends, and returns how often it did.
  int disconnections_within(uint64_t seconds) {
    int count = 0;
    for (uint64_t i = 0; i < 20 * seconds; ++i) {
      run(50 * kUsPerMs);
      if (!waiter.closed) continue;
      ++count;
      waiter.ask(0, "SUBSCRIBE news");
    }
    return count;
  }
};

}  // namespace

TEST_CASE("message loss: a crash disconnects a subscriber once", "[sim]") {
  fails_with("messages: a node dies with messages unnoticed");
  Bench bench;
  bench.world.machine(1).kill();
  CHECK(bench.disconnections_within(5) == 1);
}

TEST_CASE("message loss: with the setting off, a subscriber stays", "[sim]") {
  Bench bench;
  REQUIRE(bench.ask(bench.beside, "CONFIG SET pubsub-disconnect-on-loss no") == "+OK\r\n");
  bench.world.machine(1).kill();
  CHECK(bench.disconnections_within(5) == 0);
}

TEST_CASE("message loss: a planned stop disconnects no subscriber of another node", "[sim]") {
  fails_with("messages: a planned stop counts as a loss");
  Bench bench;
  bench.ask(bench.elsewhere, "PUBLISH news last");
  bench.world.machine(1).stop_cleanly();
  CHECK(bench.disconnections_within(5) == 0);
  CHECK(bench.world.machine(1).lives() == 2);
  CHECK(got(bench.waiter, "last"));
}

TEST_CASE("message loss: a healed partition disconnects again only for a lost message", "[sim]") {
  fails_with("messages: a link loses messages unnoticed");
  Bench bench;
  bench.ask(bench.elsewhere, "CONSISTENCY ANY");
  for (const bool publishes : {true, false}) {
    bench.cut(true);
    bench.ask(bench.elsewhere, "PUBLISH news early");
    CHECK(bench.disconnections_within(6) == 1);
    if (publishes) bench.ask(bench.elsewhere, "PUBLISH news late");
    bench.cut(false);
    CHECK(bench.disconnections_within(5) == (publishes ? 1 : 0));
  }
}

TEST_CASE("message loss: the search finds a subscriber that misses messages silently", "[sim]") {
  const auto check = [](const char* faults, const PlantedBug& bug) {
    check_fails_only_with(
        {bug},
        options_of({"--search", "--scenario", "subscribers", "--nodes", "3", "--clients", "1",
                    "--partitions", "4", "--time", "12s", "--faults", faults}),
        {.checker = "subscribers"});
  };
  check("power_cut_at_reply,crash_at_write,crash_ahead",
        {"messages: a node dies with messages unnoticed"});
  check("reset", {"messages: a link loses messages unnoticed"});
}

}  // namespace quoris::sim::message_loss_test
