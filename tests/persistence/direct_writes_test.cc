// The log's direct writes: what survives them, and when the threads take over.
#include <catch2/catch.hpp>

#include "persistence/paths.h"
#include "tests/fails_with.h"
#include "tests/persistence/log_bench.h"

namespace quoris::persistence::direct_writes_test {
namespace {

using Operation = sim::SimDisk::Operation;

constexpr uint64_t kFastUs = 100;

// Its log has just begun to write directly.
struct Bench : testing::LogBench {
  explicit Bench(uint64_t seed = 1, uint64_t prewrite_after_bytes = 10'000) : LogBench(seed) {
    options.policy = SyncPolicy::always;
    options.prewrite_after_bytes = prewrite_after_bytes;
    disk().set_latency_us(kFastUs);
    start();
    value.assign(prewrite_after_bytes / 4, 'v');
    for (int i = 0; i < 20 && direct_writes() == 0; ++i) write(1, 1'000);
    REQUIRE(direct_writes() > 0);
    value.assign(100, 'v');
  }

  void write(uint64_t turns, uint64_t pause_us = kFastUs) {
    for (; turns > 0; --turns) {
      turn();
      env.timers().advance(pause_us);
    }
  }

  // Returns how many of these writes were direct.
  uint64_t count_direct(uint64_t turns, uint64_t pause_us = kFastUs) {
    const uint64_t before = direct_writes();
    write(turns, pause_us);
    return direct_writes() - before;
  }

  [[nodiscard]] uint64_t direct_writes() const { return log->figures().direct_writes; }

  std::string last_path() { return join(testing::kDirectory, segment_name(log->last_segment())); }

  void require_survival() {
    const uint64_t promised = keys_before(log->acknowledged());
    crash();
    REQUIRE(start().keys >= promised);
  }
};

TEST_CASE("direct writes: a fast disk gets nearly all writes directly", "[persistence]") {
  Bench bench;
  const uint64_t segments = bench.log->figures().segments;
  bench.value.assign(1'000, 'v');
  CHECK(bench.count_direct(500, 1'000) > 480);
  CHECK(bench.log->figures().segments > segments);
  CHECK(bench.log->is_idle());
  bench.require_survival();
}

TEST_CASE("direct writes: acknowledged frames survive in a torn block", "[persistence]") {
  fails_with("log: a direct write repeats an outdated block");
  uint64_t torn = 0;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    CAPTURE(seed);
    Bench bench(seed);
    for (uint64_t turns = bench.rng.below(40); turns > 0; --turns) {
      bench.value.assign(bench.rng.below(3'000), 'v');
      bench.write(1);
    }
    const std::string path = bench.last_path();
    const auto before = bench.disk().content(path);
    bench.value.assign(2'000, 'w');
    bench.disk().stop_after(1);
    bench.write(1);
    REQUIRE_FALSE(bench.log->is_idle());
    const auto whole = bench.disk().content(path);
    const uint64_t promised = bench.keys_before(bench.log->acknowledged());
    bench.crash();
    const auto left = bench.disk().content(path);
    if (left != before && left != whole) ++torn;
    REQUIRE(bench.start().keys >= promised);
  }
  CHECK(torn >= 3);
}

TEST_CASE("direct writes: none overlaps a job while the disk's speed varies", "[persistence]") {
  fails_with("log: a direct write overlaps another write");
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    CAPTURE(seed);
    Bench bench(seed);
    bench.disk().set_latency([&bench] { return 1 + bench.rng.below(2'000); });
    CHECK(bench.count_direct(200, 300) > 0);
    bench.require_survival();
  }
}

TEST_CASE("direct writes: late ones give way to the threads for a second", "[persistence]") {
  Bench bench;
  bench.write(20);
  bench.disk().set_latency_us(4'000);
  CHECK(bench.count_direct(4, 4'000) == 4);
  bench.disk().set_latency_us(kFastUs);
  CHECK(bench.count_direct(45, 20'000) == 0);
  bench.advance_ms(100);
  CHECK(bench.count_direct(10) == 10);
}

TEST_CASE("direct writes: a slow disk gets overlapping fsyncs instead", "[persistence]") {
  Bench bench;
  bench.disk().set_latency_us(1'000);
  bench.write(20, 1'000);
  CHECK(bench.count_direct(100, 30'000) == 0);
  CHECK(bench.log->figures().sync_depth == kSyncsMax);
}

TEST_CASE("direct writes: a thread repeats a refused one", "[persistence]") {
  Bench bench;
  bench.disk().fail(Operation::write, {.code = Errc::unsupported});
  CHECK(bench.count_direct(5, 1'000) == 0);
  CHECK(bench.failures.empty());
  CHECK(bench.log->is_idle());
  bench.require_survival();
}

TEST_CASE("direct writes: a failed one is written again to a new segment", "[persistence]") {
  Bench bench;
  const std::string failed_path = bench.last_path();
  const LogPosition acknowledged = bench.log->acknowledged();
  bench.disk().fail(GENERATE(Operation::write, Operation::sync), {});
  bench.write(3);
  CHECK(bench.failures.size() == 1);
  CHECK(bench.log->acknowledged() == acknowledged);
  bench.advance_ms(200);
  CHECK(bench.log->is_idle());
  CHECK(bench.last_path() != failed_path);
  bench.require_survival();
}

TEST_CASE("direct writes: policy and space may change at any moment", "[persistence]") {
  for (uint64_t seed = 1; seed <= 30; ++seed) {
    CAPTURE(seed);
    Bench bench(seed);
    bench.disk().set_latency([&bench] { return 1 + bench.rng.below(700); });
    for (int i = 0; i < 200; ++i) {
      const uint64_t draw = bench.rng.below(60);
      if (draw < 9) bench.log->set_policy(static_cast<SyncPolicy>(draw < 3 ? draw : 0));
      if (draw >= 50) bench.log->allow_prewriting(draw > 50);
      bench.value.assign(bench.rng.below(2'000), 'v');
      bench.write(1, bench.rng.below(500));
    }
    bench.log->set_policy(SyncPolicy::always);
    bench.require_survival();
  }
}

}  // namespace
}  // namespace quoris::persistence::direct_writes_test
