// Tombstones: the deleted keys of each keyspace and the versions of their deletes. They are kept
// while an older hint for the key may still arrive, which would otherwise revive the key.
//
// A replica derives tombstones from the changes that it applies, so all replicas have the same
// ones. A resync transfers only live keys, so it also brings all of the sender's tombstones. The
// state is persisted as special records (*notes*) in the log. on_batch() sees each batch at run
// time, and each batch of the log at startup.
//
// Keys are identified by their hash under the cluster's secret. A collision (1 in 2^64) could lose
// a hint.
// Limit: above the memory budget, a keyspace with more than its share merges its older half into
// one tombstone for all absent keys. An older hint for an absent key then goes to the conflict log.
// docs/internals/repair.md, "Hints".
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <utility>
#include <variant>
#include <vector>

#include "base/fields.h"
#include "base/hash.h"
#include "cluster/data/hints/version_table.h"
#include "cluster/data/transport/messages.h"
#include "store/partition_layout.h"
#include "store/write/outbox.h"

namespace quoris::data {

class Tombstones {
 public:
  // The limit for all partitions together.
  static constexpr size_t kKeysMax = size_t{1} << 20;

  Tombstones(uint16_t capacity, HashSecret secret, size_t keys_max = kKeysMax);

  // Sets how many partitions share the limits. At first, that is the capacity.
  void set_partitions(uint16_t count) { count_ = count; }

  // A merge loses the hints that are older than it. So this lower limit spares the last seconds'
  // tombstones, and no longer applies once this node has seen a hint.
  void set_memory_limit(size_t bytes) { budgeted_keys_ = bytes / kKeyBytes; }

  void note_hint() { has_seen_hint_ = true; }

  // Updates the tombstones from a batch. Must be called for every batch on this node, in order.
  void on_batch(std::span<const store::Mutation> batch);

  // Returns the version at which an absent key was deleted, or kNoVersion if it has no tombstone.
  [[nodiscard]] store::Version of(PartitionIndex partition, uint64_t hash,
                                  DbIndex number = DbIndex{0}) const;

  // Returns one tombstone for each database of the partition, at the version of its newest delete.
  // The tombstone of a swap stays apart.
  [[nodiscard]] TombstoneSet merged(PartitionIndex partition) const;

  // Returns the version of the database's last swap record, or kNoVersion. Swapped keys keep their
  // versions, so they would not stop an older hint.
  [[nodiscard]] store::Version swapped_at(PartitionIndex partition, DbIndex number) const;

  [[nodiscard]] bool is_empty() const { return keys_ == 0 && newest_of_all_ == 0; }

  [[nodiscard]] size_t size() const { return keys_; }

  [[nodiscard]] size_t memory() const { return keys_ * kKeyBytes; }

  // Returns the members that were known to support hints at the last forget().
  [[nodiscard]] const std::vector<NodeNumber>& speakers() const { return told_.speakers; }

  // Returns the version up to which tombstones have been purged.
  [[nodiscard]] store::Version forgotten_until() const { return store::Version{told_.until}; }

  // --- notes: written to the log, and applied when on_batch() sees them --------------------------
  // Call these between ReplicaStore::begin() and end(). `version` may be any version of this node.

  // whole() returns all tombstones of the partition; keep() replaces them.
  [[nodiscard]] TombstoneSet whole(PartitionIndex partition) const;
  void keep(store::Outbox& outbox, store::Version version, PartitionIndex partition,
            const TombstoneSet& tombstones) const;
  // Purges the tombstones up to `until`. `speakers` are the members that have promised to send no
  // hint that old.
  void forget(store::Outbox& outbox, store::Version version, store::Version until,
              const std::vector<NodeNumber>& speakers) const;
  // Logs all tombstones again, so that recovery can start at this point of the log.
  // REQUIRES: the batch has no other notes.
  void keep_all(store::Outbox& outbox, store::Version version);

 private:
  static constexpr size_t kKeyBytes = 48;  // at most, with free slots and size classes

  struct Memory {
    uint64_t all = 0;   // every absent key counts as deleted at this version
    VersionTable keys;  // the version of each delete, by key hash
    size_t spared = 0;  // up to this size, the keys are taken to be too recent for a merge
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

  // Log record with the tombstones of databases other than 0. It follows the partition's Kept.
  struct KeptNumbered {
    PartitionIndex partition{0};
    std::vector<DatabaseTombstones> databases;

    static constexpr FieldList<&KeptNumbered::partition, &KeptNumbered::databases> kFields{};
  };

  // A log record about tombstones. The variant's indexes are stored: add new types at the end.
  using Note = std::variant<Kept, Told, KeptNumbered>;

  using Numbered = std::map<std::pair<PartitionIndex, DbIndex>, Memory>;

  void write(store::Outbox& outbox, store::Version version, const Note& note) const;
  void read(std::string_view text);
  void load(const Kept& kept);
  void load(const KeptNumbered& kept);
  void load(const Told& told);
  [[nodiscard]] Memory& memory_of(DbIndex keyspace);
  [[nodiscard]] const Memory* find_memory(PartitionIndex partition, DbIndex number) const;
  void remember_swap(const store::Mutation& swap);
  void remember(Memory& memory, uint64_t hash, uint64_t version);
  void remember_all(Memory& memory, uint64_t version);
  void drop_until(Memory& memory, uint64_t version);
  void load(Memory& memory, uint64_t all, std::span<const KeyVersion> keys);
  void enforce_limit(Memory& memory);

  HashSecret secret_;
  size_t keys_max_;
  size_t count_;
  size_t budgeted_keys_ = SIZE_MAX;
  bool is_relogging_ = false;  // the open batch is that of keep_all(), and need not be applied
  bool has_seen_hint_ = false;
  uint64_t newest_ = 0;  // the version of the newest delete
  store::PartitionLayout layout_;
  std::vector<Memory> partitions_;  // the tombstones of database 0, by partition
  Numbered numbered_;               // the tombstones of databases other than 0
  size_t keys_ = 0;
  uint64_t newest_of_all_ = 0;  // the newest tombstone that covers all absent keys
  Told told_;
};

}  // namespace quoris::data
