// HintStore: the writes that this node has taken and whose primaries don't have them yet, as far as
// is known here.
//
// They stand in a database of their own beside the copies, under their keys, so that log, snapshot
// and recovery carry them; and commands run on it as on any other, which is how they get there. Of
// a key only the newest counts. An owed removal is an empty value whose time was over long ago: who
// reads it finds nothing.
//
// Invariant: knows each key of the database once, by the version of its write (its *stamp*).
// Limit: what the node has room for (`maxmemory`).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "store/store.h"

namespace quoris::data {

class HintStore {
 public:
  // When an owed removal expired.
  static constexpr int64_t kRemovedAtMs = 1;

  struct Write {
    std::string key;
    PartitionIndex partition{0};
    // Of the latest offer; 0: there was none.
    uint32_t attempt = 0;
    Epoch epoch{0};
    // The attempt that a quorum has confirmed; 0: none. From then on it is not offered again.
    uint32_t confirmed = 0;
  };

  using PartitionOf = std::function<PartitionIndex(std::string_view key)>;

  // REQUIRES: the store has the database; it outlives this.
  HintStore(store::Store& store, DbIndex db, PartitionOf partition_of);

  // Takes what a start found in the database.
  void restore();

  // Stamps of what is owed at a key; 0: nothing.
  struct Change {
    uint64_t before = 0;
    uint64_t now = 0;
  };

  // A batch has changed the key in the database, or taken it out.
  Change note(std::string_view key);

  [[nodiscard]] bool has(std::string_view key) const { return stamps_.contains(key); }

  // 0: nothing is owed at the key.
  [[nodiscard]] uint64_t stamp_of(std::string_view key) const;

  [[nodiscard]] size_t size() const { return writes_.size(); }

  // 0: there is none.
  [[nodiscard]] uint64_t oldest() const { return writes_.empty() ? 0 : writes_.begin()->first; }

  // Null: it is not owed, or a newer write to its key is.
  [[nodiscard]] Write* find(uint64_t stamp);

  // As data::Hint has it.
  [[nodiscard]] std::string batch_of(const Write& write) const;

  // --- those that are to be offered --------------------------------------------------------------
  // Those of a partition one behind the other: what is asked behind them waits the less.
  using Waiting = std::pair<PartitionIndex, uint64_t>;

  // REQUIRES: find(stamp).
  void await(uint64_t stamp);

  void note_hint_sent(uint64_t stamp) { waiting_.erase({writes_.at(stamp).partition, stamp}); }

  // All whose last offer was made in another epoch than `epoch_of` says, too.
  void await_others(const std::function<Epoch(PartitionIndex)>& epoch_of);

  // True if each unconfirmed write to the partition was offered in that epoch. Takes linear time.
  [[nodiscard]] bool are_all_sent(PartitionIndex partition, Epoch epoch) const;

  // The next one behind `last`, from the beginning again behind the last; stamp 0: there is none.
  [[nodiscard]] Waiting next_waiting(const Waiting& last) const;

  // The oldest of a partition; 0: there is none.
  [[nodiscard]] uint64_t waiting_for(PartitionIndex partition) const {
    if (waiting_.empty()) return 0;
    const auto next = waiting_.lower_bound({partition, 0});
    return next == waiting_.end() || next->first != partition ? 0 : next->second;
  }

  [[nodiscard]] size_t waiting() const { return waiting_.size(); }

 private:
  store::Store& store_;
  DbIndex db_;
  PartitionOf partition_of_;
  std::map<uint64_t, Write> writes_;  // by stamp
  std::map<std::string, uint64_t, std::less<>> stamps_;
  std::set<Waiting> waiting_;
};

}  // namespace quoris::data
