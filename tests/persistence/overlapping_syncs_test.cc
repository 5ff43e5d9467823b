// The log under `always`, with several fsyncs in flight.
#include <catch2/catch.hpp>

#include "persistence/sync_pacer.h"
#include "tests/fails_with.h"
#include "tests/persistence/log_bench.h"

namespace quoris::persistence::overlapping_syncs_test {
namespace {

using testing::LogBench;
using Operation = sim::SimDisk::Operation;

constexpr uint64_t kSyncUs = 4'000;

// Its log knows how long an fsync takes.
struct Bench : LogBench {
  explicit Bench(uint64_t seed = 1, uint64_t segment_bytes = 1 << 20) : LogBench(seed) {
    options.policy = SyncPolicy::always;
    options.segment_bytes = segment_bytes;
    disk().set_latency_us(kSyncUs);
    start();
    turn();
    advance_ms(10);
  }

  void on_log_advanced() override {
    if (stops_at_acknowledgement && log->acknowledged() > stop_after) disk().stop_after(0);
  }

  bool stops_at_acknowledgement = false;
  LogPosition stop_after{0};
};

// Writes with fsyncs of very different durations, of which one may fail. Cuts the power right after
// an acknowledgement, and returns false if that has lost an acknowledged write.
bool survives_power_cut(uint64_t seed, std::optional<Operation> failing) {
  Bench bench(seed, failing == Operation::sync ? 1 << 20 : 150);
  bench.disk().set_latency([&bench] { return 500 + bench.rng.below(3 * kSyncUs); });
  const auto write = [&bench](uint64_t turns) {
    for (; turns > 0 && !bench.disk().stopped(); --turns) {
      bench.turn();
      bench.env.timers().advance(kSyncUs / 4);
    }
  };
  write(5 + bench.rng.below(20));
  if (failing) bench.disk().fail(*failing, {});
  write(bench.rng.below(12));
  bench.stops_at_acknowledgement = true;
  bench.stop_after = bench.log->acknowledged();
  write(20);
  const uint64_t promised = bench.keys_before(bench.log->acknowledged());
  bench.crash();
  const auto found = bench.read();
  return found && !found->end.damage && found->keys >= promised;
}

void require_survival(std::optional<Operation> failing) {
  for (uint64_t seed = 1; seed <= 300; ++seed) {
    CAPTURE(seed);
    REQUIRE(survives_power_cut(seed, failing));
  }
}

TEST_CASE("overlapping fsyncs: a write waits little more than one fsync", "[persistence]") {
  Bench bench;
  const uint64_t syncs = bench.disk().count(Operation::sync);
  constexpr uint64_t kStepUs = 100;
  constexpr size_t kStepsWaited = (kSyncUs + kSyncUs / 4) / kStepUs + 2;
  std::vector<LogPosition> ends;
  for (size_t step = 0; step < 1'000; ++step) {
    bench.turn();
    ends.push_back(bench.log->appended());
    bench.env.timers().advance(kStepUs);
    if (step >= kStepsWaited) REQUIRE(bench.log->acknowledged() >= ends[step - kStepsWaited]);
  }
  CHECK(bench.log->figures().sync_depth == kSyncsMax);
  CHECK(bench.disk().count(Operation::sync) - syncs <= 1'000 * kStepUs / (kSyncUs / 4) + 5);
}

TEST_CASE("overlapping fsyncs: a lone writer waits for nothing else", "[persistence]") {
  Bench bench;
  for (int i = 0; i < 10; ++i) {
    bench.turn(8);
    bench.env.timers().advance(kSyncUs);
    REQUIRE(bench.log->is_idle());
  }
}

TEST_CASE("overlapping fsyncs: they count in order", "[persistence]") {
  fails_with("log: an fsync counts before an earlier one");
  require_survival(std::nullopt);
}

TEST_CASE("overlapping fsyncs: none counts behind one that has failed", "[persistence]") {
  fails_with("log: an fsync counts behind a failed one");
  require_survival(Operation::sync_directory);
}

TEST_CASE("overlapping fsyncs: each learns of a failed writeback", "[persistence]") {
  fails_with("log: fsyncs in flight share a descriptor");
  fails_with("log: a descriptor is opened after the write");
  require_survival(Operation::sync);
}

TEST_CASE("overlapping fsyncs: a kill after a failed write finds no hole", "[persistence]") {
  fails_with("log: a write follows a failed one");
  Bench bench;
  bench.disk().fail(Operation::write, {});
  for (int i = 0; i < 8; ++i) {
    bench.turn();
    bench.env.timers().advance(kSyncUs / 4);
  }
  REQUIRE(bench.failures.size() == 1);
  bench.kill();
  const auto found = bench.read({.same_boot = true});
  CHECK_FALSE(found->end.damage);
  CHECK(found->keys == 1);
}

TEST_CASE("overlapping fsyncs: the policy may change while they are in flight", "[persistence]") {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    Bench bench(seed, 500);
    bench.disk().set_latency([&bench] { return 500 + bench.rng.below(3 * kSyncUs); });
    for (int i = 0; i < 100; ++i) {
      if (bench.rng.below(4) == 0)
        bench.log->set_policy(static_cast<SyncPolicy>(bench.rng.below(3)));
      bench.turn();
      bench.env.timers().advance(kSyncUs / 4);
    }
    bench.log->request_sync();
    bench.advance_ms(100);
    REQUIRE(bench.log->is_idle());
    bench.crash();
    REQUIRE(bench.start().keys == 101);
  }
}

// Returns how many of the fsyncs overlapped others.
unsigned run_syncs(SyncPacer& pacer, unsigned count, bool is_serialized) {
  unsigned overlapping = 0;
  for (unsigned i = 0; i < count; ++i) {
    const size_t depth = pacer.depth();
    if (depth > 1) ++overlapping;
    pacer.note(is_serialized ? depth * kSyncUs : kSyncUs, depth == 1);
  }
  return overlapping;
}

TEST_CASE("sync pacer: short fsyncs don't overlap", "[persistence]") {
  SyncPacer pacer;
  for (int i = 0; i < 100; ++i) pacer.note(400, true);
  CHECK(pacer.depth() == 1);
  for (int i = 0; i < 30; ++i) pacer.note(kSyncUs, true);
  CHECK(pacer.depth() == kSyncsMax);
  CHECK(pacer.spacing_us() == Approx(kSyncUs / 4.0).epsilon(0.01));
  pacer.note(1'000 * kSyncUs, true);
  CHECK(pacer.spacing_us() < kSyncUs / 3);
}

TEST_CASE("sync pacer: it backs off while the disk serializes flushes", "[persistence]") {
  SyncPacer pacer;
  run_syncs(pacer, 100, true);
  CHECK(run_syncs(pacer, 10'000, true) < 300);
  run_syncs(pacer, 1'200, false);
  CHECK(pacer.depth() == kSyncsMax);
}

}  // namespace
}  // namespace quoris::persistence::overlapping_syncs_test
