// HintStore: the writes that this node has accepted and that their primaries have not confirmed.
//
// Hints are stored under their keys in a separate keyspace for each numbered database, so the log,
// snapshots and recovery cover them. They are created by running ordinary commands on that
// keyspace. Only the newest hint of a key is kept. A hinted delete is an empty value that expired
// long ago, so reads find nothing.
//
// Invariant: each key of a keyspace is indexed once, by the version of its write (its *stamp*).
// Limit: the node's `maxmemory`.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "store/partition_layout.h"
#include "store/store.h"

namespace quoris::data {

class HintStore {
 public:
  // The expiry time that marks a hinted delete.
  static constexpr int64_t kRemovedAtMs = 1;

  struct Write {
    std::string key;
    DbIndex database{0};  // the database number that clients use
    PartitionIndex partition{0};
    // The attempt number and the epoch of the latest send. `attempt` is 0 if it was never sent.
    uint32_t attempt = 0;
    Epoch epoch{0};
    // The attempt that a quorum has confirmed, or 0. A confirmed hint is not sent again.
    uint32_t confirmed = 0;
  };

  using PartitionOf = std::function<PartitionIndex(std::string_view key)>;

  // REQUIRES: the store outlives this object.
  HintStore(store::Store& store, store::PartitionLayout layout, PartitionOf partition_of);

  // Indexes the hints that are in the database at startup.
  void restore();
  // Recomputes each hint's partition after a fork, and queues the hints for sending.
  void repartition();

  // The version of a key's hint before and after a batch. 0 means that there is no hint.
  struct Change {
    uint64_t before = 0;
    uint64_t now = 0;
  };

  // Updates the index after a batch has written or deleted the key in the hint database.
  Change note(DbIndex database, std::string_view key);

  [[nodiscard]] bool has(DbIndex database, std::string_view key) const {
    return stamps_.at(raw(database)).contains(key);
  }

  // Returns the version of the key's hint, or 0 if the key has no hint.
  [[nodiscard]] uint64_t stamp_of(DbIndex database, std::string_view key) const;

  [[nodiscard]] size_t size() const { return writes_.size(); }

  // Returns the version of the oldest hint, or 0 if there is no hint.
  [[nodiscard]] uint64_t oldest() const { return writes_.empty() ? 0 : writes_.begin()->first; }

  // Returns the hint with this version, or null if it was deleted or replaced by a newer write.
  [[nodiscard]] Write* find(uint64_t stamp);

  // Encodes the write for Hint::batch.
  [[nodiscard]] std::string batch_of(const Write& write) const;

  // --- hints waiting to be sent ------------------------------------------------------------------
  // A hint's partition and version. This order sends all hints of one partition together, which
  // shortens the wait of the requests behind them.
  using Waiting = std::pair<PartitionIndex, uint64_t>;

  // Queues the hint for sending, unless it is confirmed. REQUIRES: find(stamp).
  void await(uint64_t stamp);

  void note_hint_sent(uint64_t stamp) { waiting_.erase({writes_.at(stamp).partition, stamp}); }

  // Queues every hint that was last sent in an epoch other than the one that `epoch_of` returns.
  void await_others(const std::function<Epoch(PartitionIndex)>& epoch_of);

  // Returns true if all unconfirmed hints of the partition were sent in `epoch`. Takes linear time.
  [[nodiscard]] bool are_all_sent(PartitionIndex partition, Epoch epoch) const;

  // Returns the next unsent hint after `last`, wrapping around. Its version is 0 if there is none.
  [[nodiscard]] Waiting next_waiting(const Waiting& last) const;

  // Returns the version of the partition's oldest unsent hint, or 0 if there is none.
  [[nodiscard]] uint64_t waiting_for(PartitionIndex partition) const {
    if (waiting_.empty()) return 0;
    const auto next = waiting_.lower_bound({partition, 0});
    return next == waiting_.end() || next->first != partition ? 0 : next->second;
  }

  [[nodiscard]] size_t waiting() const { return waiting_.size(); }

 private:
  store::Store& store_;
  store::PartitionLayout layout_;
  PartitionOf partition_of_;
  std::map<uint64_t, Write> writes_;  // the stored hints, by version
  using Stamps = std::map<std::string, uint64_t, std::less<>>;
  std::array<Stamps, store::PartitionLayout::kDatabasesMax> stamps_;  // by database and key
  std::set<Waiting> waiting_;
};

}  // namespace quoris::data
