// A snapshot yields the keys as they were when it began, whatever commands run meanwhile.
#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "store/write/outbox.h"
#include "store/write/undo_log.h"
#include "tests/command/write_generators.h"
#include "tests/rdb/test_export.h"

namespace quoris::command::keyspace_snapshot_test {
namespace {

using testing::Bench;
using testing::Draw;
using testing::write_generators;

using rdb::testing::TestExport;

// The same for equal values, in whichever order their members were written.
std::string text_of_value(const rdb::Value& value) {
  std::string text = value.content.block;
  const store::RecordValue* const large = value.content.large.get();
  for (size_t part = 0; large != nullptr && part < large->hash_parts(); ++part) {
    text += std::to_string(large->hash({}, part));
  }
  const size_t each = value.type == store::Type::hash ? 2 : 1;
  std::vector<std::string> items;
  for (size_t i = 0; i < value.elements.size() / each; ++i) {
    items.push_back(fmt::format(
        "[{} {} {} {}]", value.elements[i * each], value.elements[i * each + each - 1],
        value.scores.empty() ? 0 : value.scores[i], value.times.empty() ? 0 : value.times[i]));
  }
  if (value.type != store::Type::list) std::ranges::sort(items);
  for (const std::string& item : items) text += item;
  return text;
}

std::map<std::string, std::string> keys_of(TestExport& source) {
  std::map<std::string, std::string> keys;
  source.finish([&keys](const rdb::FileKey& key) {
    const std::string name = fmt::format("{} {}", raw(key.db), key.key);
    REQUIRE(!keys.contains(name));
    keys[name] = fmt::format("{} {} {}", key.type, key.expire_at_ms, text_of_value(key.value));
  });
  return keys;
}

// Writes each value at once, as DUMP does.
std::map<std::string, std::string> keys_of(store::Store& store, int64_t now_ms) {
  TestExport source(store, now_ms, SIZE_MAX);
  return keys_of(source);
}

void run_random_command(Bench& bench, Draw& draw) {
  bench.now_ms += static_cast<int64_t>(draw.below(6));
  if (draw.one_in(40)) bench.db = DbIndex{static_cast<uint16_t>(draw.below(Draw::kDatabases))};
  const auto& generator = write_generators()[draw.below(write_generators().size())];
  if (generator.name.starts_with("FLUSH") && !draw.one_in(3)) return;
  draw.favour(generator.family > 0 ? generator.family : draw.below(7));
  bench.run(generator.make(draw));
}

TEST_CASE("keyspace snapshot: commands and replicated changes don't show in it", "[command]") {
  for (uint64_t seed = 1; seed <= 6; ++seed) {
    Draw draw(seed);
    store::Outbox log;
    Bench bench(&log, seed);
    store::Store replica(Bench::kDatabases, HashSecret{31}, NodeNumber{0});
    store::UndoLog undo(bench.store);
    if (seed % 2 == 0) {
      bench.store.limits() = {.hash_max_packed_fields = 0,
                              .set_max_intset_members = 0,
                              .set_max_packed_members = 0,
                              .zset_max_packed_members = 0,
                              .list_max_packed = 4,
                              .list_max_small_items = 0,
                              .stream_node_max_entries = 3};
    }
    log.begin();
    for (int round = 0; round < 150; ++round) {
      CAPTURE(seed, round);
      const auto wanted = keys_of(bench.store, bench.now_ms);
      const auto wanted_of_replica = keys_of(replica, bench.now_ms);
      // With pieces this small, nearly all values count as large.
      TestExport live(bench.store, bench.now_ms, 16, 500);
      TestExport of_replica(replica, bench.now_ms, 16);
      for (int i = 0; i < 30; ++i) {
        for (auto steps = draw.below(4); steps > 0; --steps) live.step(raw(bench.db));
        const size_t logged = log.open_batch().size();
        if (draw.one_in(5)) undo.begin();
        run_random_command(bench, draw);
        if (!undo.is_active()) continue;
        undo.roll_back(store::UndoLog::kStart);
        undo.commit();
        log.truncate(logged);
      }
      for (const store::Mutation& mutation : log.open_batch()) store::apply(replica, mutation);
      log.truncate(0);
      REQUIRE(keys_of(live) == wanted);
      REQUIRE(keys_of(of_replica) == wanted_of_replica);
    }
  }
}

TEST_CASE("keyspace snapshot: each key appears once while the table grows and shrinks",
          "[command]") {
  constexpr int kKeys = 8000;
  Bench bench;
  for (int i = 0; i < kKeys; ++i) bench.run({"SET", std::to_string(i), "old"});
  const auto wanted = keys_of(bench.store, bench.now_ms);
  REQUIRE(wanted.size() == kKeys);
  TestExport live(bench.store, bench.now_ms, 4096, 8192);
  for (int i = 0; i < 2 * kKeys; ++i) {
    bench.run({"SET", std::to_string(kKeys / 2 + i), "new"});
    if (i % 100 == 0) live.step(0);
  }
  for (int i = 0; i < 2 * kKeys; ++i) {
    bench.run({"DEL", std::to_string(kKeys / 4 + i)});
    if (i % 100 == 0) live.step(0);
  }
  CHECK(live.memory() < 12'000);
  CHECK(keys_of(live) == wanted);
}

}  // namespace
}  // namespace quoris::command::keyspace_snapshot_test
