// TransactionHistory: what one data directory knows about transactions across partitions.
//
// It is collected from the records (cluster/data/transactions/records.h) while the log is read. A
// replica's history starts at the end of the snapshot, or of its last resync if that is later.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "cluster/data/replica/replica_state_scanner.h"
#include "cluster/data/transactions/records.h"
#include "cluster/topology/cluster_map.h"
#include "store/store.h"
#include "store/write/outbox.h"

namespace quoris::tools::restore {

using data::BatchId;

struct TransactionHistory {
  struct Replica {
    BatchId floor{0};                   // batches up to this one can't be rolled back
    std::vector<BatchId> applied = {};  // the later ones, ascending
    BatchId prepared{0};                // the batch of the pending prepare record, or 0
    // The newest version among its changes since the last resync.
    store::Version changed_at = store::kNoVersion;
    // The version of its last state record.
    store::Version logged_at = store::kNoVersion;

    [[nodiscard]] BatchId newest() const { return applied.empty() ? floor : applied.back(); }
  };

  struct Sighting {
    BatchId batch{0};
    store::Version at = store::kNoVersion;
  };

  explicit TransactionHistory(uint16_t partitions)
      : replicas(partitions), commits(partitions), map(partitions) {}

  // Returns a time by which the batch, or a later one, had been committed.
  [[nodiscard]] std::optional<store::Version> committed_by(BatchId batch) const;

  std::vector<Replica> replicas;
  BatchId newest_seen{0};           // in any record
  std::vector<Sighting> sightings;  // the first record of each committed batch, ascending
  store::Version logged_until = store::kNoVersion;

  // --- from the replica of the sequencer's partition
  std::vector<std::vector<BatchId>> commits;  // the batches of each partition, ascending
  BatchId commits_from{0};                    // `commits` lacks earlier batches
  BatchId newest_commit{0};

  // --- from the directory's cluster map
  NodeNumber member{0};
  std::vector<topology::Partition> map;
};

// Returns the record that `mutation` writes, if it writes a partition's record.
[[nodiscard]] std::optional<data::PartitionRecord> partition_record_in(
    const store::Mutation& mutation, const store::PartitionLayout& layout);

// Follows a persistence::Recovery into `store`, which must load the keyspaces of the records.
class HistoryScanner {
 public:
  HistoryScanner(store::Store& store, PartitionCapacity capacity)
      : layout_(capacity),
        records_(store, unused_outbox_, raw(capacity)),
        states_(raw(capacity)),
        history_(raw(capacity)) {}

  void on_batch(std::span<const store::Mutation> batch);
  void on_snapshot_end();
  [[nodiscard]] TransactionHistory finish();

  [[nodiscard]] const std::vector<data::ReplicaState>& replica_states() const {
    return states_.replica_states();
  }

 private:
  // `is_next`: the mutation is part of the replica's next change, not of a resync.
  void on_record(const store::Mutation& mutation, bool is_next);
  void note_versions(std::span<const store::Mutation> batch);
  void sight(BatchId batch, store::Version at);
  void raise_floor(PartitionIndex partition, BatchId batch);
  void add_commits(const std::vector<data::CommitRecord>& records);
  void forget_commits();

  store::PartitionLayout layout_;
  store::Outbox unused_outbox_;
  data::Records records_;
  data::ReplicaStateScanner states_;
  TransactionHistory history_;
  BatchId first_commit_{0};
  bool lacks_early_commits_ = false;
};

}  // namespace quoris::tools::restore
