// ReplicaStore: how the data path reads and changes the partitions that this node holds.
//
// A partition is a database of the store; one more database holds their marks (replica_state.h), so
// that log, snapshot and recovery carry them in order with the data. All that happens between
// begin() and end() is one batch of the log: it is there wholly after a crash, or not at all.
//
// Leaves are runs of a partition's keys by the top bits of their hash, the same on every node,
// since all hash with the cluster's secret. A leaf's hash is the XOR over its keys of key and
// version; a version names one write for ever, so equal hashes mean equal values. Each walk says
// into how many leaves it cuts a partition: 2^bits.
//
// Bytes from peers are checked, never asserted.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/data/messages.h"
#include "cluster/data/replica_state.h"
#include "store/outbox.h"
#include "store/store.h"

namespace quoris::data {

inline constexpr unsigned kLeafBitsMax = 24;

[[nodiscard]] constexpr uint32_t leaf_of(uint64_t hash, unsigned bits) {
  return bits == 0 ? 0 : static_cast<uint32_t>(hash >> (64 - bits));
}

// For leaves of about so many keys.
[[nodiscard]] unsigned leaf_bits_for(uint64_t keys, uint32_t keys_of_leaf);

// The database that holds the marks.
[[nodiscard]] constexpr DbIndex state_db_of(uint16_t partitions) {
  return static_cast<DbIndex>(partitions);
}

// The database of what this node owes (hint_store.h).
[[nodiscard]] constexpr DbIndex hint_db_of(uint16_t partitions) {
  return static_cast<DbIndex>(partitions + 1U);
}

// The database of what the node had of its own before the cluster kept its data together, until it
// is handed over. No other node hears of changes of these two.
[[nodiscard]] constexpr DbIndex standalone_db_of(uint16_t partitions) {
  return static_cast<DbIndex>(partitions + 2U);
}

// All that a store needs.
[[nodiscard]] constexpr size_t databases_of(size_t partitions) { return partitions + 3; }

// Which leaves of a copy are in line.
class Covered {
 public:
  // None is. REQUIRES: bits <= kLeafBitsMax.
  explicit Covered(unsigned bits)
      : bits_(bits), is_covered_(size_t{1} << bits), open_(is_covered_.size()) {}

  [[nodiscard]] unsigned bits() const { return bits_; }

  [[nodiscard]] size_t leaves() const { return is_covered_.size(); }

  [[nodiscard]] bool is_all() const { return open_ == 0; }

  [[nodiscard]] bool has(uint32_t leaf) const { return is_covered_[leaf]; }

  [[nodiscard]] bool has_key(uint64_t hash) const { return is_covered_[leaf_of(hash, bits_)]; }

  void add(uint32_t leaf) {
    if (!is_covered_[leaf]) --open_;
    is_covered_[leaf] = true;
  }

 private:
  unsigned bits_;
  std::vector<bool> is_covered_;
  size_t open_;
};

class ReplicaStore {
 public:
  // REQUIRES: the store has a database for each partition and one more; both outlive this.
  ReplicaStore(store::Store& store, store::Outbox& outbox, uint16_t partitions);

  // Changes that come from here are no changes of a primary: who listens to the outbox asks.
  [[nodiscard]] bool is_writing() const { return is_writing_; }

  void begin();
  void end();

  // --- between begin() and end() ----------------------------------------------------------------
  // False: it can't be applied, and the copy is no prefix any more. `batch` is read()'s.
  [[nodiscard]] bool apply(std::span<const store::Mutation> batch);

  [[nodiscard]] bool apply(PartitionIndex partition, std::string_view batch) {
    const auto mutations = read(partition, batch);
    return mutations && apply(*mutations);
  }

  void clear(PartitionIndex partition);
  // Removes values of which a walk has brought some parts (store/value_parts.h).
  void drop_parts(PartitionIndex partition);
  void keep(PartitionIndex partition, const ReplicaState& state, int64_t now_ms);
  // Notes stand beside the marks, and are part of no copy. They have numbers. False: it is longer
  // than a value may be.
  [[nodiscard]] bool keep_note(PartitionIndex partition, uint64_t number, std::string_view note,
                               int64_t now_ms);
  void drop_note(PartitionIndex partition, uint64_t number);

  // Room for about so many keys, which will come in the order of their hash. Only where none is.
  void expect(PartitionIndex partition, size_t keys);

  // --- reading ----------------------------------------------------------------------------------
  [[nodiscard]] size_t size(PartitionIndex partition) const {
    return store_.db(db_of(partition)).size();
  }

  [[nodiscard]] bool is_empty(PartitionIndex partition) const { return size(partition) == 0; }

  // Of keys and values, in bytes.
  [[nodiscard]] size_t memory(PartitionIndex partition) const {
    return store_.db(db_of(partition)).memory();
  }

  // The same for copies with the same writes.
  [[nodiscard]] uint64_t digest(PartitionIndex partition) const {
    return store_.db(db_of(partition)).digest();
  }

  // kNoVersion: it is not there.
  [[nodiscard]] store::Version version_of(PartitionIndex partition, std::string_view key);

  [[nodiscard]] std::optional<std::string> note(PartitionIndex partition, uint64_t number);

  // The mutations of a batch, with views into it, until the next call. `covered`: only those of
  // keys in these leaves, and flushes. Nothing: no primary says that of this partition.
  [[nodiscard]] std::optional<std::span<const store::Mutation>> read(
      PartitionIndex partition, std::string_view batch, const Covered* covered = nullptr);

  // Of the leaves from `from` up to `until`.
  [[nodiscard]] std::vector<uint64_t> leaf_hashes(PartitionIndex partition, unsigned bits,
                                                  uint32_t from, uint32_t until);
  [[nodiscard]] KeysOfLeaf keys_of(PartitionIndex partition, unsigned bits, uint32_t leaf);

  // A leaf with its values.
  struct LeafContent {
    uint64_t hash = 0;
    size_t keys = 0;
    size_t parts = 1;  // as the largest value has (store/content_hash.h)
  };

  // Of values that have so many parts this one is read.
  [[nodiscard]] LeafContent content_of(PartitionIndex partition, unsigned bits, uint32_t leaf,
                                       uint32_t part);

  // What a copy lacks that has these keys in a leaf, and which of them have to go. Entries are
  // valid until something is changed.
  struct LeafDifference {
    std::vector<const store::Entry*> lacking;
    std::vector<uint64_t> removed;
  };

  [[nodiscard]] LeafDifference difference(PartitionIndex partition, unsigned bits,
                                          const KeysOfLeaf& other);

  // What a copy lacks that has other.leaves[next] and those behind it: fills `removed`, `batch` and
  // `until`, for as many leaves as come to about `bytes`, and moves `next` behind them, but not
  // over a leaf with a value longer than `value_bytes`. Returns how many keys it sends.
  size_t compare(PartitionIndex partition, unsigned bits, const DifferingLeaves& other,
                 size_t& next, size_t bytes, size_t value_bytes, LeafValues& values);

  // A batch that removes these keys (KeysOfLeaf has them so) from leaves that are not covered.
  [[nodiscard]] std::string removal_of(PartitionIndex partition, const Covered& covered,
                                       uint32_t from, uint32_t until, std::vector<uint64_t> keys);

 private:
  [[nodiscard]] static DbIndex db_of(PartitionIndex partition) {
    return static_cast<DbIndex>(raw(partition));
  }

  [[nodiscard]] DbIndex state_db() const { return state_db_of(partitions_); }

  [[nodiscard]] bool write(const store::Mutation& mutation);
  [[nodiscard]] bool write_beside(const std::string& name, std::string_view value, int64_t now_ms);
  void for_each_in(PartitionIndex partition, unsigned bits, uint32_t from, uint32_t until,
                   const std::function<void(store::Entry&, uint64_t hash)>& visit);

  store::Store& store_;
  store::Outbox& outbox_;
  uint16_t partitions_;
  bool is_writing_ = false;
  std::vector<store::Mutation> mutations_;
};

}  // namespace quoris::data
