// A connection's requests to one partition keep their order around a redirected script.
#include <fmt/format.h>

#include <algorithm>
#include <catch2/catch.hpp>
#include <string>

#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/slot.h"
#include "sim/clients/asker.h"
#include "sim/world.h"

namespace quoris::sim {
namespace {

constexpr size_t kMachines = 3;
constexpr int kRequests = 6;

// The sequencer, the list's primary and the coordinator are three different nodes.
struct RedirectBench {
  RedirectBench()
      : world({.seed = 1,
               .nodes = kMachines,
               .is_cluster = true,
               .shares_data = true,
               .settings = {{"protected-mode", "no"}, {"save", ""}}}) {
    world.start();
    run(5 * kUsPerSecond);
    const size_t sequencer = primary_of("");  // the empty key is in partition 0
    primary = (sequencer + 1) % kMachines;
    while (primary_of(list) != primary) list += 'l';
    client.connect((sequencer + 2) % kMachines);
    neighbour.connect((sequencer + 2) % kMachines);
    run(10 * kUsPerMs);
  }

  void run(uint64_t us) { world.queue().run_until(world.now_us() + us); }

  size_t primary_of(const std::string& key) {
    const auto& partitions = world.machine(0).member()->map().partitions;
    const PartitionIndex partition =
        topology::partition_of(key_slot::slot_of(key), static_cast<uint32_t>(partitions.size()));
    const NodeNumber node = partitions[raw(partition)].primary.node;
    size_t machine = 0;
    while (world.machine(machine).member()->number() != node) ++machine;
    return machine;
  }

  void draw_latencies() {
    for (size_t from = 0; from < kMachines; ++from) {
      for (size_t to = 0; to < kMachines; ++to) {
        const uint64_t latency_us = rng.chance(500) ? 100 : rng.between(1, 20) * kUsPerMs;
        world.network().set_quality(world.machine(from).host(), world.machine(to).host(),
                                    {.latency_us = latency_us});
      }
    }
  }

  // Appends to the list. The script is new in each round, and also reads another partition.
  void append(bool is_script) {
    client.send(is_script ? fmt::format("EVAL \"redis.call('GET', '') "
                                        "return redis.call('RPUSH', KEYS[1], {})\" 1 {}",
                                        round, list)
                          : fmt::format("RPUSH {} element", list));
    expected += fmt::format(":{}\r\n", ++length);
  }

  void check_replies() {
    const auto lines = [](const std::string& text) { return std::ranges::count(text, '\n'); };
    for (int ms = 0; ms < 20'000 && lines(client.received) < lines(expected); ++ms) run(kUsPerMs);
    CAPTURE(round);
    REQUIRE(client.received == expected);
    client.received.clear();
    expected.clear();
    ++round;
  }

  World world;
  SimRng rng{1};
  Asker client{world, "10.9.0.1"};
  Asker neighbour{world, "10.9.0.2"};
  size_t primary = 0;
  std::string list = "l";
  std::string expected;
  int length = 0;
  int round = 0;
};

}  // namespace

TEST_CASE("redirects: later requests run in order, whatever the latencies", "[sim]") {
  RedirectBench bench;
  while (bench.round < 200) {
    bench.append(true);
    for (int request = 1; request < kRequests; ++request) {
      bench.draw_latencies();
      // Another connection's request tells the primary which requests have ended.
      bench.neighbour.send(fmt::format("GET {{{}}}neighbour", bench.list));
      if (bench.rng.chance(700)) bench.run(bench.rng.below(20 * kUsPerMs));
      bench.append(bench.rng.chance(300));
    }
    bench.check_replies();
  }
}

TEST_CASE("redirects: a script outlives a primary that freezes after the redirect", "[sim]") {
  RedirectBench bench;
  bench.world.network().set_quality({.latency_us = 10 * kUsPerMs});
  bench.append(true);
  // The redirect leaves the primary at 40 ms. The next request leaves the coordinator at 45 ms.
  bench.run(35 * kUsPerMs);
  bench.append(false);
  bench.run(12 * kUsPerMs);
  bench.world.machine(bench.primary).pause();
  bench.check_replies();
}

}  // namespace quoris::sim
