// What is remembered of removals, and for how long.
#include "cluster/data/hints/tombstones.h"

#include <catch2/catch.hpp>

#include "cluster/data/staging/installation.h"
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

uint64_t known(const Tombstones& tombstones, std::string_view key, uint16_t partition = 0) {
  return raw(tombstones.of(PartitionIndex{partition}, hash_bytes(key, kKeySecret)));
}

void remember(Tombstones& tombstones, const store::Mutation& mutation) {
  tombstones.on_batch(std::span(&mutation, 1));
}

// Batches of an outbox, as a log has them.
struct Notes final : store::BatchListener {
  void on_batch(std::span<const store::Mutation> batch) override {
    for (Tombstones* reader : readers) reader->on_batch(batch);
  }

  void on_turn_end() override {}

  std::vector<Tombstones*> readers;
};

TEST_CASE("removals: of each key the newest, and those of all keys at once", "[data]") {
  Tombstones tombstones(2, kKeySecret);
  CHECK(tombstones.is_empty());
  remember(tombstones, removal_of("a", 20));
  remember(tombstones, removal_of("a", 10));
  remember(tombstones, put_of("b", 30, "x"));
  CHECK(known(tombstones, "a") == 20);
  CHECK(known(tombstones, "b") == 0);
  CHECK(known(tombstones, "a", 1) == 0);
  remember(
      tombstones,
      {.kind = store::MutationKind::flush, .version = store::Version{40}, .key = {}, .value = {}});
  remember(tombstones, removal_of("a", 50));
  CHECK(known(tombstones, "a") == 50);
  CHECK(known(tombstones, "b") == 40);
}

TEST_CASE("removals: what stands in the log is found there, and forgotten when all have spoken",
          "[data]") {
  Tombstones tombstones(2, kKeySecret);
  Tombstones started(2, kKeySecret);
  remember(tombstones, removal_of("a", 20));
  remember(tombstones, removal_of("b", 30, 1));
  store::Outbox outbox;
  Notes notes;
  notes.readers = {&tombstones, &started};
  outbox.add_listener(notes);

  outbox.begin();
  tombstones.keep_all(outbox, store::Version{1});
  outbox.end();
  CHECK(known(started, "a") == 20);
  CHECK(known(started, "b", 1) == 30);

  outbox.begin();
  tombstones.forget(outbox, store::Version{1}, store::Version{20}, {kSelf, kSecond});
  outbox.end();
  for (const Tombstones* each : notes.readers) {
    CHECK(known(*each, "a") == 0);
    CHECK(known(*each, "b", 1) == 30);
    CHECK(each->speakers() == std::vector<NodeNumber>{kSelf, kSecond});
  }

  // With a walk all of it comes in the place of what was known.
  outbox.begin();
  tombstones.keep(outbox, store::Version{1}, PartitionIndex{1}, {.all = 5, .keys = {}});
  outbox.end();
  CHECK(known(tombstones, "b", 1) == 5);
}

TEST_CASE("removals: a key that a resync in slices discards leaves no tombstone", "[data]") {
  Bench bench;
  store::Outbox outbox;  // not the bench's, whose replicator would take these batches for changes
  ReplicaStore replica_store(bench.store, outbox, 1);
  Tombstones tombstones(1, kKeySecret);
  Notes notes;
  notes.readers = {&tombstones};
  outbox.add_listener(notes);
  const std::string put = bench.batch_of(put_of("a", 20, "hint"));
  replica_store.begin();
  REQUIRE(replica_store.apply(PartitionIndex{0}, put));
  replica_store.end();

  StagingArea area(*bench.parts);
  area.note_excess(GENERATE(0U, 1U << 30));  // a full node removes keys ahead of their turn
  area.set_may_shrink(false);
  auto batches = std::make_unique<StagedBatches>(area);
  REQUIRE(batches->add(StagedKind::removals, std::vector{removal_of("a", 20)}));
  REQUIRE(batches->add(StagedKind::writes, std::vector{put_of("b", 10, "x")}));
  Installation installation(replica_store, area, PartitionIndex{0}, ReplicaState(),
                            std::move(batches));
  ReplicaState state;
  Installation::State progress = Installation::State::going_on;
  while (progress == Installation::State::going_on) progress = installation.step(state, 0);
  REQUIRE(progress == Installation::State::through);
  REQUIRE(bench.value_of("a") == "-");
  CHECK(known(tombstones, "a") == 0);
}

TEST_CASE("removals: of too many the older half counts for all keys", "[data]") {
  Tombstones tombstones(1, kKeySecret, 100);
  for (uint64_t i = 1; i <= 101; ++i) remember(tombstones, removal_of("k" + std::to_string(i), i));
  CHECK(known(tombstones, "k101") == 101);
  CHECK(known(tombstones, "k1") > 1);
  CHECK(known(tombstones, "another") > 1);
  CHECK(known(tombstones, "another") < 60);
  CHECK(tombstones.memory() < 60 * 60);
}

TEST_CASE("tombstones: the memory limit spares recent ones, and all after a hint", "[data]") {
  const auto kept = [](uint64_t gap_ms, bool has_hint) {
    Tombstones tombstones(1, kKeySecret);
    tombstones.set_memory_limit(4'800);
    if (has_hint) tombstones.note_hint();
    for (uint64_t i = 1; i <= 1'000; ++i) {
      const uint64_t version = (i * gap_ms) << (64 - store::kVersionMsBits);
      remember(tombstones, removal_of(std::to_string(i), version));
    }
    return tombstones.size();
  };
  CHECK(kept(1'000, false) <= 100);
  CHECK(kept(1, false) == 1'000);
  CHECK(kept(1'000, true) == 1'000);
}

}  // namespace
}  // namespace quoris::data::testing
