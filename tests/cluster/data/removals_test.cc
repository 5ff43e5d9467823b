// What is remembered of removals, and for how long.
#include "cluster/data/removals.h"

#include <catch2/catch.hpp>

#include "cluster/data/installation.h"
#include "tests/cluster/data/bench.h"

namespace quoris::data::testing {
namespace {

constexpr HashSecret kKeySecret{.seed = 7};  // Bench's

store::Mutation removal_of(std::string_view key, uint64_t version, uint16_t db = 0) {
  return {.kind = store::MutationKind::remove,
          .db = DbIndex{db},
          .version = store::Version{version},
          .key = key,
          .value = {}};
}

store::Mutation put_of(std::string_view key, uint64_t version, std::string_view value) {
  return {.kind = store::MutationKind::put_string,
          .version = store::Version{version},
          .key = key,
          .value = value};
}

uint64_t known(const Removals& removals, std::string_view key, uint16_t partition = 0) {
  return raw(removals.of(PartitionIndex{partition}, hash_bytes(key, kKeySecret)));
}

void remember(Removals& removals, const store::Mutation& mutation) {
  removals.on_batch(std::span(&mutation, 1));
}

// Batches of an outbox, as a log has them.
struct Notes final : store::BatchListener {
  void on_batch(std::span<const store::Mutation> batch) override {
    for (Removals* reader : readers) reader->on_batch(batch);
  }

  void on_turn_end() override {}

  std::vector<Removals*> readers;
};

TEST_CASE("removals: of each key the newest, and those of all keys at once", "[data]") {
  Removals removals(2, kKeySecret);
  CHECK(removals.is_empty());
  remember(removals, removal_of("a", 20));
  remember(removals, removal_of("a", 10));
  remember(removals, put_of("b", 30, "x"));
  CHECK(known(removals, "a") == 20);
  CHECK(known(removals, "b") == 0);
  CHECK(known(removals, "a", 1) == 0);
  remember(
      removals,
      {.kind = store::MutationKind::flush, .version = store::Version{40}, .key = {}, .value = {}});
  remember(removals, removal_of("a", 50));
  CHECK(known(removals, "a") == 50);
  CHECK(known(removals, "b") == 40);
}

TEST_CASE("removals: what stands in the log is found there, and forgotten when all have spoken",
          "[data]") {
  Removals removals(2, kKeySecret);
  Removals started(2, kKeySecret);
  remember(removals, removal_of("a", 20));
  remember(removals, removal_of("b", 30, 1));
  store::Outbox outbox;
  Notes notes;
  notes.readers = {&removals, &started};
  outbox.add_listener(notes);

  outbox.begin();
  removals.keep_all(outbox, store::Version{1});
  outbox.end();
  CHECK(known(started, "a") == 20);
  CHECK(known(started, "b", 1) == 30);

  outbox.begin();
  removals.forget(outbox, store::Version{1}, store::Version{20}, {kSelf, kSecond});
  outbox.end();
  for (const Removals* each : notes.readers) {
    CHECK(known(*each, "a") == 0);
    CHECK(known(*each, "b", 1) == 30);
    CHECK(each->speakers() == std::vector<NodeNumber>{kSelf, kSecond});
  }

  // With a walk all of it comes in the place of what was known.
  outbox.begin();
  removals.keep(outbox, store::Version{1}, PartitionIndex{1}, {.all = 5, .keys = {}});
  outbox.end();
  CHECK(known(removals, "b", 1) == 5);
}

TEST_CASE("removals: a key that a resync in slices discards leaves no tombstone", "[data]") {
  Bench bench;
  store::Outbox outbox;  // not the bench's, whose replicator would take these batches for changes
  Copies copies(bench.store, outbox, 1);
  Removals removals(1, kKeySecret);
  Notes notes;
  notes.readers = {&removals};
  outbox.add_listener(notes);
  const std::string put = bench.batch_of(put_of("a", 20, "hint"));
  copies.begin();
  REQUIRE(copies.apply(PartitionIndex{0}, put));
  copies.end();

  const std::string discard = bench.batch_of(removal_of("a", 20));
  const std::string other = bench.batch_of(put_of("b", 10, "x"));
  Installation installation(copies, PartitionIndex{0}, Mark(), {discard, other});
  Mark mark;
  Installation::State state = Installation::State::going_on;
  while (state == Installation::State::going_on) state = installation.step(mark, 0);
  REQUIRE(state == Installation::State::through);
  REQUIRE(bench.value_of("a") == "-");
  CHECK(known(removals, "a") == 0);
}

TEST_CASE("removals: of too many the older half counts for all keys", "[data]") {
  Removals removals(1, kKeySecret, 100);
  for (uint64_t i = 1; i <= 101; ++i) remember(removals, removal_of("k" + std::to_string(i), i));
  CHECK(known(removals, "k101") == 101);
  CHECK(known(removals, "k1") > 1);
  CHECK(known(removals, "another") > 1);
  CHECK(known(removals, "another") < 60);
  CHECK(removals.memory() < 60 * 60);
}

}  // namespace
}  // namespace quoris::data::testing
