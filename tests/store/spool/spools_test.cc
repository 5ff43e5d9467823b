// Spools and their merge, with a store and a clock for each partition's primary.
#include <array>
#include <catch2/catch.hpp>
#include <string>
#include <vector>

#include "store/spool/merge_state.h"
#include "tests/fails_with.h"
#include "tests/store/test_rng.h"

namespace quoris::store::spools_test {
namespace {

// With so many, a round that advances few cursors writes them one by one.
constexpr uint16_t kCapacity = 8;
constexpr PartitionLayout kLayout{PartitionCapacity{kCapacity}};

struct Primary {
  explicit Primary(uint16_t index)
      : partition{index}, store(kLayout.size(), HashSecret{1}, NodeNumber{index}) {
    store.set_partitions(PartitionCount{kCapacity}, kLayout.capacity());
    spools.set_generation(1);
  }

  void write(const std::string& text) {
    spools.append(TextUnit{.text = text, .partition = partition}, now_ms);
  }

  void sweep(bool is_thorough = true) { spools.sweep({&partition, 1}, is_thorough, now_ms); }

  SpoolRecords records() { return {store, outbox, partition, now_ms}; }

  PartitionIndex partition;
  Store store;
  Outbox outbox;
  Spools spools{store, outbox};
  int64_t now_ms = 1'800'000'000'000;
};

struct Site final : MergeTarget {
  void append(const TextUnit& unit) override { journal += unit.text; }

  void interrupt(const SpoolGap& gap) override { journal += gap.is_loss ? "(loss)" : "(gap)"; }

  MergedCut position() override { return {.id = "id", .offset = journal.size()}; }

  MergeState state() { return {owner.records(), owner.spools.generation(), kCapacity}; }

  // Writes as one client, whose requests and replies carry the clock.
  void write(Primary& at, const std::string& text) {
    at.store.versions().observe(seen);
    at.write(text);
    seen = at.store.versions().last();
  }

  void begin_round() { watermark = owner.store.versions().next(owner.now_ms); }

  void ask(Primary& at, uint64_t bytes_max = UINT64_MAX) {
    extracts.push_back(at.spools.collect({.generation = at.spools.generation(),
                                          .watermark = watermark,
                                          .bytes_max = bytes_max,
                                          .cursors = {state().cursor(at.partition)}},
                                         at.now_ms));
    owner.store.versions().observe(at.store.versions().last());
  }

  void end_round() {
    MergeState next = state();
    next.merge(std::exchange(extracts, {}), *this);
    SpoolRecords records = owner.records();
    next.save(records);
  }

  const std::string& drain() {
    for (int i = 0; i < 3; ++i) {
      begin_round();
      for (Primary* const one : all) ask(*one);
      end_round();
    }
    return journal;
  }

  Primary owner{0};
  Primary x{1};
  Primary y{2};
  std::array<Primary*, 3> all{&owner, &x, &y};
  Version seen = kNoVersion;
  Version watermark = kNoVersion;
  std::vector<SpoolExtract> extracts;
  std::string journal;
};

TEST_CASE("spools: the journal has a client's writes once and in order", "[store]") {
  fails_with("spools: a primary ignores the watermark");
  fails_with("spools: a round has no watermark");
  fails_with("spools: a full answer does not lower the watermark");
  testing::TestRng rng(1);
  Site site;
  std::string written;
  const auto any = [&]() -> Primary& { return *site.all[rng.next() % 3]; };
  const auto disturb = [&] {
    for (uint64_t left = rng.next() % 3; left > 0; --left) {
      const std::string text = std::to_string(written.size()) + std::string(rng.next() % 900, '.');
      site.write(any(), text);
      written += text;
    }
    any().now_ms += static_cast<int64_t>(rng.next() % 100) - 30;
    if (rng.next() % 8 == 0) any().sweep(rng.next() % 2 == 0);
  };
  for (int round = 0; round < 1000; ++round) {
    site.begin_round();
    for (Primary* const one : site.all) {
      disturb();
      site.ask(*one, rng.next() % 4000);
    }
    if (rng.next() % 4 == 0) site.ask(any());
    if (rng.next() % 8 == 0) site.extracts.clear();
    site.end_round();
  }
  CHECK((site.drain() == written));
  for (Primary* const one : site.all) {
    one->sweep();
    CHECK(one->spools.bytes() == 0);
  }
}

TEST_CASE("spools: the limit leaves a gap, but three large entries may exceed it", "[store]") {
  Site site;
  site.x.spools.set_limit(100);
  const std::string large(10'000, 'v');
  for (const std::string& text : {std::string("a"), large, large, std::string("b"), large})
    site.x.write(text);
  CHECK(site.drain() == "a" + large + large + "b" + large);
  site.x.sweep();
  site.journal.clear();
  for (int i = 0; i < 4; ++i) site.x.write(large);
  CHECK(site.x.spools.bytes() == 0);
  site.x.write("c");
  CHECK(site.drain() == "(gap)c");
}

TEST_CASE("spools: a flush of one partition leaves a gap", "[store]") {
  Site site;
  site.owner.spools.append(TextUnit{.text = "FLUSHALL", .is_global = true}, 0);
  CHECK(site.drain() == "(gap)");
}

TEST_CASE("spools: lost and damaged entries are reported once", "[store]") {
  Site site;
  site.x.write("a");
  const std::string old_chunk(site.x.records().find("spool0"));
  site.x.write("b");
  REQUIRE(site.drain() == "ab");
  SECTION("a merged entry was replaced") {
    site.x.records().put("spool0", old_chunk);
    site.x.write("B");
  }
  SECTION("a chunk is missing") { site.x.records().remove("spool0"); }
  SECTION("a chunk is malformed") { site.x.records().put("spool0", "\xff"); }
  SECTION("an overflow follows a loss") {
    site.x.spools.drop(site.x.partition, true, 0);
    site.x.spools.drop(site.x.partition, false, 0);
  }
  site.drain();
  site.x.write("c");
  CHECK(site.drain() == "ab(loss)c");
}

TEST_CASE("spools: a cut has the offset of its marker, unless later writes are missing",
          "[store]") {
  Site site;
  site.write(site.x, "before");
  site.owner.store.versions().observe(site.seen);
  site.owner.spools.append(SpoolEntry{.cut = 7}, 0);
  site.seen = site.owner.store.versions().last();
  site.write(site.y, "after");
  const bool has_gap = GENERATE(false, true);
  if (has_gap) site.y.spools.drop(site.y.partition, false, 0);
  site.drain();
  const MergeState state = site.state();
  REQUIRE(state.find_cut(7) != nullptr);
  CHECK(state.find_cut(7)->id.empty() == has_gap);
  if (!has_gap) CHECK(state.find_cut(7)->offset == 6);
}

TEST_CASE("spools: nothing outlives its generation", "[store]") {
  Site site;
  site.x.write("merged ");
  site.drain();
  site.x.write("stale");
  site.y.write("stale");
  for (Primary* const one : site.all) one->spools.set_generation(2);
  site.x.write("new");
  CHECK(site.drain() == "merged new");
  for (Primary* const one : site.all) {
    one->spools.set_generation(0);
    one->sweep();
    one->write("unfollowed");
    CHECK(one->store.db(kLayout.records(one->partition)).size() == 0);
  }
}

}  // namespace
}  // namespace quoris::store::spools_test
