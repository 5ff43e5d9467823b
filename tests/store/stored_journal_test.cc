#include "store/journal/stored_journal.h"

#include <catch2/catch.hpp>
#include <string>

#include "store/snapshot/replay.h"

namespace quoris::store::stored_journal_test {

constexpr uint64_t kChunk = StoredJournal::kChunkBytes;

// A journal, and a copy that is made from its mutations.
struct Pair final : BatchListener {
  Pair() { outbox.add_listener(*this); }

  void on_batch(std::span<const Mutation> batch) override {
    for (const Mutation& one : batch) REQUIRE(replay.replay(one) == Replay::Outcome::applied);
  }

  void on_turn_end() override {}

  template <class Action>
  void change(const Action& action) {
    outbox.begin();
    action();
    outbox.end();
  }

  Store store{1, HashSecret{1}, NodeNumber{1}};
  Store other{1, HashSecret{2}, NodeNumber{2}};
  Replay replay{other};
  Outbox outbox;
  StoredJournal journal{store, outbox, kStandaloneJournalDb};
  StoredJournal copy{other, outbox, kStandaloneJournalDb};
};

TEST_CASE("stored journal: a replica has the same bytes around every chunk boundary", "[store]") {
  constexpr uint64_t kBase = 1'234;
  Pair pair;
  pair.change([&] { pair.journal.reset({.id = "a"}, kBase); });
  std::string all;
  for (const uint64_t size : {kChunk - 1, uint64_t{1}, kChunk, uint64_t{7}, 3 * kChunk}) {
    std::string bytes;
    while (bytes.size() < size) bytes += static_cast<char>((all.size() + bytes.size()) % 251);
    all += bytes;
    pair.change([&] { pair.journal.append(bytes, size % 2 == 0); });
    CHECK(pair.copy.status().end == kBase + all.size());
    CHECK((pair.copy.read(kBase, UINT64_MAX) == all));
  }
  pair.change([&] { pair.journal.trim(kBase + 2 * kChunk - 1); });
  CHECK(pair.copy.status().first == kBase + kChunk);
  CHECK(pair.copy.read(kBase + kChunk - 1, 9).empty());
  CHECK(pair.copy.read(kBase + 2 * kChunk - 4, 9) == all.substr(2 * kChunk - 4, 9));
  pair.change([&] { pair.journal.remove(); });
  CHECK_FALSE(pair.copy.status().is_on());
  CHECK(pair.other.db(kStandaloneJournalDb).size() == 0);
}

TEST_CASE("stored journal: a batch keeps the chunks that it has borrowed", "[store]") {
  Pair pair;
  const std::string bytes(3 * kChunk, 'b');
  pair.change([&] {
    pair.journal.reset({.id = "a"}, 0);
    pair.journal.append(bytes);
    pair.journal.trim(UINT64_MAX);
  });
  CHECK((pair.copy.read(0, UINT64_MAX) == bytes));
  pair.change([&] {
    pair.journal.append(bytes);
    const size_t index = pair.outbox.open_batch().size() - 2;
    pair.journal.trim(UINT64_MAX);
    CHECK(pair.journal.status().first == bytes.size());
    pair.journal.reset({.id = "b"}, 0);
    pair.journal.append(std::string(6 * kChunk, 'c'));
    CHECK((pair.outbox.open_batch()[index].value == bytes.substr(0, kChunk)));
  });
}

TEST_CASE("stored journal: checksums confirm a prefix, but not another primary's bytes",
          "[store]") {
  Pair pair;
  Outbox unreplicated;
  StoredJournal deposed(pair.other, unreplicated, kStandaloneJournalDb);
  pair.change([&] {
    pair.journal.reset({.id = "a"}, 0);
    pair.journal.append(std::string(kChunk + 9, 'a'));
  });
  const uint64_t prefix = pair.copy.checksum(5, kChunk);
  unreplicated.begin();
  deposed.append(std::string(kChunk, 'x'));
  pair.outbox.remove_listener(pair);
  pair.change([&] { pair.journal.append(std::string(kChunk, 'y')); });
  CHECK(pair.journal.checksum(5, kChunk) == prefix);
  CHECK(pair.journal.checksum(0, 2 * kChunk) != deposed.checksum(0, 2 * kChunk));
}

TEST_CASE("stored journal: full chunks have no spare capacity", "[store]") {
  Pair pair;
  pair.change([&] { pair.journal.reset({.id = "a"}, uint64_t{1} << 50); });
  const std::string write(777, 'w');
  while (pair.journal.status().end - pair.journal.status().first < 10 * kChunk) {
    pair.change([&] { pair.journal.append(write); });
  }
  CHECK(pair.store.memory() < 11 * kChunk);
  CHECK(pair.other.memory() < 11 * kChunk);
}

}  // namespace quoris::store::stored_journal_test
