#include "persistence/cut_tail.h"

#include <fmt/format.h>

#include <catch2/catch.hpp>

#include "persistence/check.h"
#include "persistence/paths.h"
#include "tests/persistence/log_bench.h"

namespace quoris::persistence {

namespace {

using testing::kDirectory;
using testing::LogBench;

const std::string kElsewhere = "elsewhere";

std::string content(LogBench& bench, const std::string& name) {
  return bench.disk().content(join(kDirectory, name)).value_or(std::string());
}

// Ten turns of a key each, none of them fsynced, and the third is damaged.
LogPosition damage_third(LogBench& bench) {
  bench.options.policy = SyncPolicy::never;
  bench.start();
  for (int i = 0; i < 10; ++i) bench.turn();
  const LogPosition third = bench.keys_at[2].first;
  bench.kill();
  bench.disk().flip_byte(join(kDirectory, segment_name(LogPosition{0})),
                         segment_offset(LogPosition{0}, third) + kFrameHeaderSize);
  return third;
}

}  // namespace

TEST_CASE("cut tail: what is cut although good batches follow can be read from its file",
          "[persistence]") {
  LogBench bench;
  const LogPosition third = damage_third(bench);
  const auto found = bench.read();  // as after a start of the machine
  REQUIRE(found);
  REQUIRE(found->end.end == third);
  const Result<std::string> name = keep_cut(bench.disk(), found->files, found->end.end);
  REQUIRE(name);
  REQUIRE(parse_cut_name(*name) == CutFile{.begin = third, .number = 1});

  // docs/internals/storage.md tells people to do the same.
  REQUIRE(bench.disk().make_directory(kElsewhere));
  bench.disk().put(join(kElsewhere, segment_name(third)), content(bench, *name));
  std::string dump;
  REQUIRE(dump_directory(bench.disk(), kElsewhere,
                         [&](std::string_view line) { dump.append(line).append("\n"); }));
  CAPTURE(dump);
  for (int key = 3; key < 10; ++key) {
    REQUIRE(dump.find(fmt::format(R"("key":"{}")", key)) != std::string::npos);
  }
}

TEST_CASE("cut tail: what several segments held is in one file, also without their heads",
          "[persistence]") {
  LogBench bench;
  bench.options.segment_bytes = 300;
  bench.start();
  for (int i = 0; i < 60; ++i) {
    bench.turn();
    bench.advance_ms(1);
  }
  const LogPosition end = bench.log->appended();
  bench.kill();
  const auto before = find_log_files(bench.disk(), kDirectory);
  REQUIRE(before);
  REQUIRE(before->chain.size() >= 4);
  const LogFile& headless = before->chain[2];
  const std::string whole = content(bench, headless.name);
  bench.disk().flip_byte(join(kDirectory, headless.name), 3);
  const auto files = find_log_files(bench.disk(), kDirectory);
  REQUIRE(files);
  const LogPosition from = before->chain[1].head.begin;
  const auto name = keep_cut(bench.disk(), *files, from);
  REQUIRE(name);
  const std::string kept = content(bench, *name);
  REQUIRE(kept.size() == segment_offset(from, end));
  REQUIRE(kept.substr(segment_offset(from, headless.head.begin), whole.size() - kSegmentHeadSize) ==
          whole.substr(kSegmentHeadSize));
}

TEST_CASE("cut tail: the latest files stay, and other files are left alone", "[persistence]") {
  LogBench bench;
  damage_third(bench);
  bench.disk().put(join(kDirectory, "cut-flowers.qlog"), "x");
  const auto found = bench.read();
  REQUIRE(found);
  for (size_t i = 0; i < kCutFilesMax + 3; ++i) {
    REQUIRE(keep_cut(bench.disk(), found->files, found->end.end));
  }
  const auto files = find_cut_files(bench.disk(), kDirectory);
  REQUIRE(files);
  REQUIRE(files->size() == kCutFilesMax);
  REQUIRE(files->front().number == 4);
  REQUIRE(files->back().number == kCutFilesMax + 3);
  REQUIRE(content(bench, "cut-flowers.qlog") == "x");
}

TEST_CASE("cut tail: a head without frames is nothing to keep", "[persistence]") {
  LogBench bench;
  bench.start();
  bench.turn();
  const LogPosition end = bench.log->appended();
  bench.kill();
  bench.disk().put(join(kDirectory, segment_name(end)), "QUORIS");
  const auto files = find_log_files(bench.disk(), kDirectory);
  REQUIRE(files);
  const auto name = keep_cut(bench.disk(), *files, end);
  REQUIRE(name);
  REQUIRE(name->empty());
}

}  // namespace quoris::persistence
