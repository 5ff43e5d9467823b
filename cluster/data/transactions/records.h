// Records: the durable state of transactions.
//
// Records are strings in a hidden keyspace of their partition (store/partition_layout.h), so the
// log, snapshots, resyncs and anti-entropy carry them like any other key. Their encodings are part
// of file format 4.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/data/transactions/steps.h"
#include "store/catalog_key.h"
#include "store/partition_layout.h"
#include "store/store.h"
#include "store/write/outbox.h"

namespace quoris::data {

inline constexpr std::string_view kPartitionRecordKey = "batch";
inline constexpr std::string_view kCommitRecordsKey = "commits";

// Except for the catalog, the other keys belong to the journal and the spools. A flush has no key.
[[nodiscard]] inline bool is_journal_record(std::string_view key) {
  return !key.empty() && key != kPartitionRecordKey && key != kCommitRecordsKey &&
         key != store::kCatalogKey;
}

struct PrepareRecord {
  BatchId batch{0};
  bool is_whole = false;
  std::vector<uint64_t> keys;  // the hashes of the locked keys, ascending
  std::string mutations;

  static constexpr FieldList<&PrepareRecord::batch, &PrepareRecord::is_whole, &PrepareRecord::keys,
                             &PrepareRecord::mutations>
      kFields{};
};

// One batch at a time locks a partition, so it has at most one prepare record.
struct PartitionRecord {
  BatchId applied{0};  // the newest batch that was applied to the partition
  std::optional<PrepareRecord> prepared = {};

  static constexpr FieldList<&PartitionRecord::applied, &PartitionRecord::prepared> kFields{};
};

// The newest one stays, without partitions, so that a restore knows how far a replica's commits go.
struct CommitRecord {
  BatchId batch{0};
  std::vector<PartitionIndex> partitions;  // those that may not have applied the batch yet

  static constexpr FieldList<&CommitRecord::batch, &CommitRecord::partitions> kFields{};
};

class Records {
 public:
  Records(store::Store& store, store::Outbox& outbox, uint16_t capacity)
      : store_(store), outbox_(outbox), layout_(PartitionCapacity{capacity}), known_(capacity) {}

  // The fields of a PartitionRecord that can be read in constant time.
  struct Summary {
    BatchId applied{0};
    bool is_prepared = false;
    BatchId prepared{0};

    bool operator==(const Summary&) const = default;
  };

  // Returns the summary as of the last note_changed(), without a lookup in the store.
  [[nodiscard]] Summary summary(PartitionIndex partition) const;
  [[nodiscard]] Summary read_summary(PartitionIndex partition) const;
  [[nodiscard]] PartitionRecord read(PartitionIndex partition) const;
  // Returns PrepareRecord::mutations. The view is valid until the record changes.
  [[nodiscard]] std::optional<std::string_view> prepared_mutations(PartitionIndex partition) const;
  [[nodiscard]] std::vector<CommitRecord> read_commits() const;

  // These make a change of the partition, or join the open batch of the outbox.
  // REQUIRES: this node is the partition's primary.
  void write(PartitionIndex partition, const PartitionRecord& record, int64_t now_ms);
  void write_commits(const std::vector<CommitRecord>& commits, int64_t now_ms);

  // Returns the newest batch that this node knows to be committed on a quorum. No local replica has
  // applied a newer one.
  [[nodiscard]] BatchId newest_committed() const { return newest_committed_; }

  void note_committed(BatchId batch) { newest_committed_ = std::max(newest_committed_, batch); }

  // Called for each partition at startup.
  void note_changed(PartitionIndex partition) { note(partition, read_summary(partition)); }

  // Called for each mutation of a records keyspace, after its batch has been applied.
  void note_changed(const store::Mutation& mutation);

  // Returns the bytes of the store that are about to be freed, and so must cause no eviction: the
  // prepare records, and the keys that a committed batch has yet to remove. A renamed value exists
  // twice while only its new partition has applied the batch. The journal and the spools count too.
  [[nodiscard]] size_t transient_memory();

 private:
  struct Prepared {
    PartitionIndex partition{0};
    // Both are computed on demand.
    std::optional<size_t> record_bytes = {};
    std::optional<size_t> removed_bytes = {};
  };

  struct Known {
    Summary summary;
    uint32_t prepared_at = 0;  // the index in `prepared_` plus 1, or 0
    size_t bytes = 0;          // of the keyspace, once the store has had a journal
  };

  void note_bytes(PartitionIndex partition);
  void note(PartitionIndex partition, const Summary& summary);

  // Returns the memory of the keys that the partition's prepare record removes.
  [[nodiscard]] size_t removed_bytes(PartitionIndex partition) const;
  [[nodiscard]] std::string_view find(PartitionIndex partition, std::string_view name) const;
  void put(PartitionIndex partition, std::string_view name, std::string_view value, int64_t now_ms);

  store::Store& store_;
  store::Outbox& outbox_;
  store::PartitionLayout layout_;
  BatchId newest_committed_{0};
  size_t all_bytes_ = 0;  // the sum of Known::bytes
  std::vector<Prepared> prepared_;
  std::vector<Known> known_;                // for each partition
  std::optional<size_t> transient_memory_;  // cached until a record changes
};

}  // namespace quoris::data
