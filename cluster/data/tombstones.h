// Tombstones: which keys of the partitions are gone, and since which version, for as long as an
// older write to them may still come from a node that owes it. Without this a deleted key would
// return.
//
// A copy learns of removals from the changes that it takes, so that all copies remember the same;
// with a walk, which brings keys only, the memory of the giver comes whole. What is to outlive this
// process stands in the log between the changes, and on_batch() finds it there: it is told each
// batch while the node runs, and each batch of the log at a start.
//
// Keys go by their hash, which all nodes have from the cluster's secret. Two keys with one hash
// could cost an owed write; they are one in 2^64.
// Limit: with more than kKeysMax removals, partitions that have more than their share of them
// remember the older half as "all keys, up to this version". An owed write that is older and whose
// key isn't there goes to the conflict log then.
// docs/protocol.md, "Owed writes" 4.
#pragma once

#include <cstdint>
#include <span>
#include <unordered_map>
#include <variant>
#include <vector>

#include "base/fields.h"
#include "base/hash.h"
#include "cluster/data/messages.h"
#include "store/outbox.h"

namespace quoris::data {

class Tombstones {
 public:
  // Of all partitions. Each takes about 50 bytes.
  static constexpr size_t kKeysMax = size_t{1} << 20;

  Tombstones(uint16_t partitions, HashSecret secret, size_t keys_max = kKeysMax);

  // Each batch that changes anything here, in order.
  void on_batch(std::span<const store::Mutation> batch);

  // The version of the last removal of a key that is not there; kNoVersion: none is remembered.
  [[nodiscard]] store::Version of(PartitionIndex partition, uint64_t hash) const;

  [[nodiscard]] bool is_empty() const { return keys_ == 0 && newest_of_all_ == 0; }

  [[nodiscard]] size_t size() const { return keys_; }

  [[nodiscard]] size_t memory() const { return keys_ * kKeyBytes; }

  // All members that had said by the last forget() that they know of owed writes.
  [[nodiscard]] const std::vector<NodeNumber>& speakers() const { return told_.speakers; }

  // As the last forget() said.
  [[nodiscard]] store::Version forgotten_until() const { return store::Version{told_.until}; }

  // --- what goes to the log, and comes back by on_batch() ----------------------------------------
  // Between ReplicaStore::begin() and end(). `version`: any of this node's.

  // All that a copy remembers; in place of what was known of the partition.
  [[nodiscard]] TombstoneSet whole(PartitionIndex partition) const;
  void keep(store::Outbox& outbox, store::Version version, PartitionIndex partition,
            const TombstoneSet& tombstones) const;
  // `speakers` have all said that nothing as old as `until` will come.
  void forget(store::Outbox& outbox, store::Version version, store::Version until,
              const std::vector<NodeNumber>& speakers) const;
  // All of it again: a log that is read from here on has to say it.
  void keep_all(store::Outbox& outbox, store::Version version) const;

 private:
  static constexpr size_t kKeyBytes = 50;

  struct Memory {
    uint64_t all = 0;  // every key that is not there was removed by this version, or never was
    std::unordered_map<uint64_t, uint64_t> keys;  // versions by hash
  };

  struct Kept {
    PartitionIndex partition{0};
    TombstoneSet tombstones;

    static constexpr FieldList<&Kept::partition, &Kept::tombstones> kFields{};
  };

  struct Told {
    uint64_t until = 0;
    std::vector<NodeNumber> speakers;

    static constexpr FieldList<&Told::until, &Told::speakers> kFields{};
  };

  // Ordinals are persisted: append only.
  using Note = std::variant<Kept, Told>;

  void write(store::Outbox& outbox, store::Version version, const Note& note) const;
  void read(std::string_view text);
  void remember(Memory& memory, uint64_t hash, uint64_t version);
  void remember_all(Memory& memory, uint64_t version);
  void drop_until(Memory& memory, uint64_t version);
  void shorten(Memory& memory);

  HashSecret secret_;
  size_t keys_max_;
  std::vector<Memory> partitions_;
  size_t keys_ = 0;
  uint64_t newest_of_all_ = 0;  // the highest Memory::all
  Told told_;
};

}  // namespace quoris::data
