// An export shows a value of any type as it was at the start, and handles it only in small pieces.
#include <optional>
#include <string>
#include <utility>

#include "rdb/store_value.h"
#include "store/write/undo_log.h"
#include "tests/rdb/test_export.h"
#include "tests/types/subject.h"

namespace quoris::types::testing::export_test {
namespace {

using rdb::testing::TestExport;

constexpr size_t kPieceBytes = 256;
// A node of a stream and a page of a Bloom filter are not split. Each large value has over 20 KB.
constexpr size_t kStepBytesMax = 5000;

void load(TestExport& source, Bench& target) {
  store::Writer writer(target.store, kDb, target.stats, target.rng, target.now_ms, {});
  source.finish([&](rdb::FileKey& key) {
    REQUIRE(entry_of(target, std::string(key.key)) == nullptr);
    rdb::put_key(writer, std::move(key));
  });
}

size_t view_of(TestExport& source, const Subject& subject) {
  Bench loaded;
  load(source, loaded);
  CHECK(source.longest_step() <= kStepBytesMax);
  return subject.view(loaded);
}

// The sequencer does this to a value without telling the export.
template <class Changes>
void run_and_undo(Bench& node, bool is_announced, const Changes& changes) {
  store::ChangeObserver* const observer = node.store.change_observer();
  if (!is_announced) node.store.set_change_observer(nullptr);
  store::UndoLog undo(node.store);
  undo.begin();
  changes();
  undo.roll_back(store::UndoLog::kStart);
  undo.commit();
  node.store.set_change_observer(observer);
}

TEST_CASE("export: random writes don't show, and each saves only a few pieces", "[types]") {
  const auto test = [](Subject& subject) {
    subject.change(30);
    Bench replica;
    subject.log.apply_to(replica.store);
    const size_t wanted = subject.view();
    TestExport of_primary(subject.node.store, Bench::kStartMs, kPieceBytes);
    TestExport of_replica(replica.store, Bench::kStartMs, kPieceBytes);
    for (int i = 0; i < 200; ++i) {
      const CommandLine words = subject.driver.change(kKey, subject.rng);
      // This one saves the whole filter, so it comes last.
      const bool saves_all = words.front() == "BF.LOADCHUNK";
      if (saves_all && i < 190) continue;
      const size_t before = of_primary.file_size() + of_replica.file_size();
      subject.node.run(words);
      subject.log.apply_to(replica.store);
      const size_t saved = (of_primary.file_size() + of_replica.file_size() - before) / 2;
      if (saved > kStepBytesMax && !saves_all) FAIL(words.front() << " saves " << saved);
      if (subject.rng.below(16) == 0) of_primary.step();
      if (subject.rng.below(2) == 0) of_replica.step();
    }
    REQUIRE(view_of(of_primary, subject) == wanted);
    REQUIRE(view_of(of_replica, subject) == wanted);
  };
  for_each_subject(test, {kLargeSize}, 4);
}

TEST_CASE("export: rollbacks don't show, even unannounced ones", "[types]") {
  for_each_subject([](Subject& subject) {
    const size_t wanted = subject.view();
    TestExport source(subject.node.store, Bench::kStartMs, kPieceBytes, 4 * kPieceBytes);
    for (int i = 0; i < 20; ++i) {
      run_and_undo(subject.node, i % 2 == 1, [&] { subject.change(5); });
      subject.change(1);
      source.step();
    }
    REQUIRE(view_of(source, subject) == wanted);
  });
}

TEST_CASE("export: a value that loses its key is not held in memory twice", "[types]") {
  const std::string line = GENERATE("UNLINK key", "SET key x", "RENAME key other", "FLUSHALL");
  CAPTURE(line);
  const auto test = [&line](Subject& subject) {
    const size_t wanted = subject.view();
    TestExport source(subject.node.store, Bench::kStartMs, kPieceBytes, kPieceBytes);
    subject.node(line);
    if (line[0] == 'U' || line[0] == 'S') REQUIRE(source.file_size() < kPieceBytes);
    subject.change(10);
    while (source.part().needs_draining()) {
      if (source.part().drain() > kStepBytesMax) FAIL("a step is too long");
    }
    CHECK(source.memory() < source.file_size() / 4);
    REQUIRE(view_of(source, subject) == wanted);
    check_memory(subject.node);
  };
  for_each_subject(test, {kLargeSize}, 1);
}

TEST_CASE("export: a stream may get other blocks meanwhile", "[types]") {
  Subject subject(*std::ranges::find(drivers(), store::Type::stream, &Driver::type), kLargeSize, 1);
  const size_t wanted = subject.view();
  TestExport source(subject.node.store, Bench::kStartMs, 16 * kPieceBytes);
  subject.node("XADD key * a b");
  subject.node.store.limits().stream_node_max_entries = GENERATE(7U, 170U);
  run_and_undo(subject.node, false, [&] { subject.node("XTRIM key MAXLEN 0"); });
  Bench loaded;
  load(source, loaded);
  CHECK(subject.view(loaded) == wanted);
}

TEST_CASE("export: a sparse Bloom filter and a long JSON string come in pieces", "[types]") {
  Bench node;
  node("BF.RESERVE sparse 0.01 14000000");
  node("BF.MADD sparse a b c");
  node.run({"JSON.SET", "text", "$", R"({"a\n":[")" + std::string(300'000, 'x') + R"(\t",1]})"});
  const auto dumps = [](Bench& of) { return of("DUMP sparse") + of("DUMP text"); };
  const std::string wanted = dumps(node);
  TestExport source(node.store, Bench::kStartMs);
  for (int i = 0; i < 400; ++i) {
    node.run({"BF.ADD", "sparse", std::to_string(i / 8)});
    source.step();
  }
  Bench loaded;
  load(source, loaded);
  CHECK(source.longest_step() < 2 * rdb::Spool::kPieceBytes);
  CHECK((dumps(loaded) == wanted));
}

TEST_CASE("export: the RDB version is that of the keys at the start", "[types]") {
  Bench node;
  const auto version_before = [&node](std::string_view line) {
    TestExport source(node.store, Bench::kStartMs);
    node(line);
    while (true) {
      if (const std::optional<unsigned> version = source.part().find_version()) return *version;
    }
  };
  for (int i = 0; i < 1000; ++i) node.run({"HSET", std::to_string(i), "f", "v"});
  CHECK(version_before("HEXPIRE 7 100 FIELDS 1 f") == 10);
  CHECK(version_before("DBSIZE") == 12);
  CHECK(version_before("HPERSIST 7 FIELDS 1 f") == 12);
  CHECK(version_before("HEXPIRE 8 100 FIELDS 1 f") == 10);
  CHECK(version_before("XADD s IDMP p 1 * f v") == 12);
  CHECK(version_before("FLUSHALL") == 13);
}

}  // namespace
}  // namespace quoris::types::testing::export_test
