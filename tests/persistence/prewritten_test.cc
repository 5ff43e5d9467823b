// Prewritten segments, and what a start makes of zeros and of stale frames.
#include <catch2/catch.hpp>

#include "persistence/check.h"
#include "persistence/paths.h"
#include "tests/fails_with.h"
#include "tests/persistence/log_bench.h"

namespace quoris::persistence::prewritten_test {
namespace {

using testing::kDirectory;
using testing::LogBench;
using testing::Recovered;

struct Bench : LogBench {
  explicit Bench(uint64_t seed = 1) : LogBench(seed) {
    options.policy = SyncPolicy::always;
    options.prewrite_after_bytes = 5'000;
    value.assign(300, 'v');
  }

  void write(int turns) {
    for (int i = 0; i < turns; ++i) {
      turn();
      advance_ms(1);
    }
  }

  // Leaves it early in a prewritten segment.
  void begin_prewritten() {
    start();
    while (log->figures().segments == 1) write(1);
    write(5);
    REQUIRE(log->prewritten() > 15'000);
  }

  LogFile last_file() { return find_log_files(disk(), kDirectory)->chain.back(); }

  std::string last_path() { return join(kDirectory, last_file().name); }

  uint64_t log_bytes() { return raw(log->appended()) + log->figures().segments * kSegmentHeadSize; }
};

TEST_CASE("prewritten: segments grow with use, and few writes extend a file", "[persistence]") {
  Bench bench;
  bench.options.segment_bytes = 400'000;
  bench.start();
  bench.write(10);
  CHECK(bench.disk().bytes_used() == bench.log_bytes());
  uint64_t overwrites = 0;
  for (int i = 0; i < 4'000; ++i) {
    const uint64_t before = bench.disk().bytes_used();
    bench.write(1);
    if (bench.disk().bytes_used() == before) ++overwrites;
    REQUIRE(bench.log->prewritten() <= std::min<uint64_t>(600'000, 6 * bench.log_bytes()));
  }
  CHECK(overwrites > 3'970);
  bench.advance_ms(10);
  CHECK(bench.disk().bytes_used() == bench.log_bytes() + bench.log->prewritten());
  const LogPosition end = bench.log->appended();
  bench.crash();
  const Recovered found = bench.start();
  CHECK(found.keys == 4'010);
  CHECK(found.end.end == end);
  CHECK_FALSE(found.end.torn);
}

TEST_CASE("prewritten: nothing is where it gains nothing", "[persistence]") {
  Bench bench;
  SECTION("a weaker policy") { bench.options.policy = SyncPolicy::every_second; }
  SECTION("a copy-on-write file system") { bench.disk().set_copy_on_write(); }
  SECTION("large writes") { bench.value.assign(3'000'000, 'v'); }
  bench.options.segment_bytes = 100'000'000;
  bench.start();
  bench.write(bench.value.size() > 1'000 ? 2 : 100);
  bench.advance_ms(10);
  CHECK(bench.disk().bytes_used() == bench.log_bytes());
}

TEST_CASE("prewritten: the space is freed on demand, at any moment", "[persistence]") {
  for (int turns = 0; turns < 80; ++turns) {
    Bench bench;
    bench.begin_prewritten();
    bench.disk().set_latency_us(2'000);
    bench.write(turns);
    bench.log->allow_prewriting(false);
    bench.write(2);
    bench.advance_ms(20);
    REQUIRE(bench.log->prewritten() == 0);
    REQUIRE(bench.disk().bytes_used() == bench.log_bytes());
    const uint64_t keys = bench.next_key;
    bench.crash();
    REQUIRE(bench.start().keys == keys);
  }
}

TEST_CASE("prewritten: zeros that don't fit leave the space to the log", "[persistence]") {
  Bench bench;
  bench.disk().set_capacity(20'000);
  bench.start();
  bench.write(50);
  CHECK(bench.failures.empty());
  CHECK(bench.log->is_idle());
  CHECK(bench.disk().bytes_used() == bench.log_bytes());
}

TEST_CASE("prewritten: zeros at the end of the last frame belong to it", "[persistence]") {
  Bench bench;
  bench.begin_prewritten();
  bench.value.assign(GENERATE(1, 5'000, 70'000), '\0');
  bench.write(1);
  const LogPosition end = bench.log->appended();
  bench.crash();
  CHECK(bench.last_file().end == end);
  CHECK(bench.read()->keys == bench.next_key);
  CHECK_FALSE(bench.read()->end.torn);
}

TEST_CASE("prewritten: zeros before fsynced frames are damage, which a repair skips",
          "[persistence]") {
  fails_with("log: the first zeros are taken for the end");
  Bench bench;
  bench.begin_prewritten();
  bench.crash();
  const LogPosition begin = bench.last_file().head.begin;
  const uint64_t from = segment_offset(begin, (bench.keys_at.end() - 5)->first);
  const uint64_t to = segment_offset(begin, (bench.keys_at.end() - 3)->first);
  const std::string path = bench.last_path();
  bench.disk().put(path, bench.disk().content(path)->replace(from, to - from, to - from, '\0'));
  REQUIRE(bench.read()->end.damage);
  CHECK(repair_directory(bench.disk(), kDirectory, [](std::string_view) {}).value());
  CHECK(bench.last_file().end == bench.keys_at.back().first);
}

TEST_CASE("prewritten: good frames behind a torn one are normal after a power cut",
          "[persistence]") {
  fails_with("log: reordered sectors count as damage");
  uint64_t reordered = 0;
  for (uint64_t seed = 1; seed <= 100; ++seed) {
    Bench bench(seed);
    bench.disk().set_latency([&bench] { return 3'000 + bench.rng.below(2'000); });
    bench.begin_prewritten();
    bench.write(static_cast<int>(bench.rng.below(60)));
    const uint64_t promised = bench.keys_before(bench.log->acknowledged());
    bench.crash();
    if (bench.read({.same_boot = true})->end.damage) ++reordered;
    REQUIRE(bench.start().keys >= promised);
  }
  CHECK(reordered > 0);
}

TEST_CASE("prewritten: a frame that was lost with the power never revives", "[persistence]") {
  fails_with("log: checksums ignore the segment");
  fails_with("log: a segment is continued after an unclean end");
  Bench bench;
  bench.start();
  bench.write(3);
  bench.crash();
  const std::string path = bench.last_path();
  const std::string stale = bench.disk().content(path)->substr(kSegmentHeadSize);
  bench.disk().cut_off(path, kSegmentHeadSize);
  REQUIRE(bench.start().keys == 0);
  bench.write(1);
  const uint64_t end = raw(bench.log->appended());
  bench.crash();
  // The file system shows the old blocks again, behind a new frame of the same size.
  bench.disk().put(path, *bench.disk().content(path) + stale.substr(end));
  CHECK(bench.read()->keys == 1);
}

TEST_CASE("prewritten: only a clean end of today's format lets a segment continue",
          "[persistence]") {
  const uint32_t salt = GENERATE(0U, 7U);
  const bool ended_cleanly = GENERATE(false, true);
  Bench bench;
  const auto head = encode_segment_head({.sequence = 1, .salt = salt});
  bench.disk().put(join(kDirectory, segment_name(LogPosition{0})), {head.data(), head.size()});
  LogFiles files = bench.read()->files;
  REQUIRE(settle_log(bench.disk(), files, LogPosition{0}, LogPosition{0}, ended_cleanly));
  CHECK((bench.last_file().head.salt == salt) == (ended_cleanly && salt != 0));
}

TEST_CASE("prewritten: a segment that has a name but no head yet is no damage", "[persistence]") {
  Bench bench;
  bench.start();
  bench.write(3);
  const LogPosition end = bench.log->appended();
  bench.crash();
  bench.disk().put(join(kDirectory, segment_name(end)), std::string(100'000, '\0'));
  CHECK(bench.start().keys == 3);
  CHECK(bench.disk().bytes_used() == bench.log_bytes());
}

}  // namespace
}  // namespace quoris::persistence::prewritten_test
