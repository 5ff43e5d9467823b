#include "tools/restore/transaction_history.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "base/text.h"
#include "cluster/data/replica/replica_store.h"

namespace quoris::tools::restore {

std::optional<data::PartitionRecord> partition_record_in(const store::Mutation& mutation,
                                                         const store::PartitionLayout& layout) {
  if (!layout.is_records(mutation.db) || mutation.key != data::kPartitionRecordKey) {
    return std::nullopt;
  }
  return decode_fields<data::PartitionRecord>(mutation.value);
}

std::optional<store::Version> TransactionHistory::committed_by(BatchId batch) const {
  const auto found = std::ranges::lower_bound(sightings, batch, {}, &Sighting::batch);
  return found == sightings.end() ? std::nullopt : std::optional(found->at);
}

void HistoryScanner::on_batch(std::span<const store::Mutation> batch) {
  struct Change {
    const store::Mutation* mutation = nullptr;
    const data::ReplicaState* state = nullptr;
    data::Position before;
    bool was_partial = false;
  };

  std::vector<Change> changes;
  for (const store::Mutation& mutation : batch) {
    if (!layout_.is_records(mutation.db) || data::is_journal_record(mutation.key)) continue;
    if (mutation.key == store::kCatalogKey) continue;
    const data::ReplicaState& state = replica_states()[raw(layout_.partition_of(mutation.db))];
    changes.push_back({.mutation = &mutation,
                       .state = &state,
                       .before = state.position,
                       .was_partial = state.completeness == data::Completeness::partial});
  }
  states_.on_batch(batch);
  for (const Change& change : changes) {
    const data::ReplicaState& after = *change.state;
    on_record(*change.mutation, !change.was_partial && after.passed(change.before) &&
                                    after.position.count == change.before.count + 1);
  }
  note_versions(batch);
}

// A batch with a state record may be a resync, whose versions come from the replica's own clock.
void HistoryScanner::note_versions(std::span<const store::Mutation> batch) {
  const DbIndex state_db = data::state_db_of(raw(layout_.capacity()));
  const bool has_state = std::ranges::count(batch, state_db, &store::Mutation::db) > 0;
  for (const store::Mutation& mutation : batch) {
    history_.logged_until = std::max(history_.logged_until, mutation.version);
    if (layout_.is_replicated(mutation.db) && !has_state) {
      store::Version& at = history_.replicas[raw(layout_.partition_of(mutation.db))].changed_at;
      at = std::max(at, mutation.version);
    }
    if (mutation.db != state_db) continue;
    const std::optional<uint64_t> index = parse_uint64(mutation.key);
    if (!index || *index >= raw(layout_.capacity())) continue;
    TransactionHistory::Replica& replica = history_.replicas[*index];
    const data::ReplicaState& state = replica_states()[*index];
    if (state.is_complete()) replica.logged_at = mutation.version;
    // The resync may have discarded the last change.
    if (state.completeness == data::Completeness::partial || batch.front().db != state_db) {
      replica.changed_at = store::kNoVersion;
    }
  }
}

void HistoryScanner::sight(BatchId batch, store::Version at) {
  if (!history_.committed_by(batch)) history_.sightings.push_back({.batch = batch, .at = at});
}

void HistoryScanner::on_record(const store::Mutation& mutation, bool is_next) {
  const PartitionIndex partition = layout_.partition_of(mutation.db);
  if (const auto record = partition_record_in(mutation, layout_)) {
    TransactionHistory::Replica& replica = history_.replicas[raw(partition)];
    if (record->applied <= replica.newest()) return;
    sight(record->applied, mutation.version);
    if (!is_next) return raise_floor(partition, record->applied);
    replica.applied.push_back(record->applied);
  } else if (partition == data::kSequencerPartition) {
    // A resync skips commits, and may take back one that never reached a quorum.
    if (!is_next) forget_commits();
    const auto records = decode_fields<std::vector<data::CommitRecord>>(mutation.value);
    if (!records || mutation.key != data::kCommitRecordsKey) return;
    add_commits(*records);
    sight(history_.newest_commit, mutation.version);
  }
}

void HistoryScanner::raise_floor(PartitionIndex partition, BatchId batch) {
  TransactionHistory::Replica& replica = history_.replicas[raw(partition)];
  replica.floor = std::max(batch, replica.newest());
  replica.applied.clear();
}

void HistoryScanner::add_commits(const std::vector<data::CommitRecord>& records) {
  for (const data::CommitRecord& record : records) {
    history_.newest_commit = std::max(history_.newest_commit, record.batch);
    for (const PartitionIndex partition : record.partitions) {
      if (raw(partition) >= raw(layout_.capacity())) continue;
      std::vector<BatchId>& batches = history_.commits[raw(partition)];
      if (batches.empty() || batches.back() < record.batch) batches.push_back(record.batch);
    }
  }
  if (first_commit_ == BatchId{0}) first_commit_ = history_.newest_commit;
}

void HistoryScanner::forget_commits() {
  for (std::vector<BatchId>& batches : history_.commits) batches.clear();
  history_.newest_commit = first_commit_ = BatchId{0};
  lacks_early_commits_ = true;
}

// A snapshot is read while its keys change, so it matches no position before its end.
void HistoryScanner::on_snapshot_end() {
  lacks_early_commits_ = true;
  for (uint16_t i = 0; i < raw(layout_.capacity()); ++i) {
    raise_floor(PartitionIndex{i}, records_.read_summary(PartitionIndex{i}).applied);
  }
}

TransactionHistory HistoryScanner::finish() {
  if (raw(layout_.capacity()) > 0) add_commits(records_.read_commits());
  if (lacks_early_commits_) history_.commits_from = first_commit_;
  history_.newest_seen = history_.newest_commit;
  for (uint16_t i = 0; i < raw(layout_.capacity()); ++i) {
    TransactionHistory::Replica& replica = history_.replicas[i];
    const data::PartitionRecord record = records_.read(PartitionIndex{i});
    if (record.prepared) replica.prepared = record.prepared->batch;
    history_.newest_seen = std::max({history_.newest_seen, replica.newest(), replica.prepared});
  }
  return std::move(history_);
}

}  // namespace quoris::tools::restore
