#include "cluster/data/transactions/commit_log.h"

#include <algorithm>
#include <set>
#include <vector>

#include "base/fault_point.h"
#include "base/planted.h"

namespace quoris::data {

void CommitLog::add(PartitionIndex partition, BatchId batch) {
  Unapplied& unapplied = unapplied_[raw(partition)];
  if (!unapplied.is_listed) listed_.push_back(partition);
  unapplied = {.batch = batch, .is_listed = true};
}

std::span<const PartitionIndex> CommitLog::awaited() {
  std::erase_if(listed_, [this](PartitionIndex partition) {
    Unapplied& unapplied = unapplied_[raw(partition)];
    unapplied.is_listed = unapplied.batch != BatchId{0};
    return !unapplied.is_listed;
  });
  return listed_;
}

void CommitLog::load() {
  const std::vector<CommitRecord> records = context_.records().read_commits();
  stored_ = 0;
  if (QUORIS_PLANTED("transactions: a new sequencer ignores commit records")) return;
  for (const CommitRecord& record : records) {
    newest_ = std::max(newest_, record.batch);
    if (record.partitions.empty()) continue;
    ++stored_;
    QUORIS_REACHED("data: a sequencer inherits a commit record");
    for (const PartitionIndex partition : record.partitions) {
      if (raw(partition) < context_.partitions()) add(partition, record.batch);
    }
  }
  add_half_applied();
}

// A batch that any partition has applied was committed. Its commit record may be missing all the
// same, after `quoris recover` or a power cut, and then its prepare records must not be aborted.
void CommitLog::add_half_applied() {
  const Records& records = context_.records();
  std::set<BatchId> applied;
  for (uint16_t i = 0; i < context_.partitions(); ++i) {
    applied.insert(records.summary(PartitionIndex{i}).applied);
  }
  for (uint16_t i = 0; i < context_.partitions(); ++i) {
    const PartitionIndex partition{i};
    const Records::Summary summary = records.summary(partition);
    if (!summary.is_prepared || !applied.contains(summary.prepared)) continue;
    add(partition, std::max(unapplied_[i].batch, summary.prepared));
  }
}

void CommitLog::reset() {
  for (const PartitionIndex partition : listed_) unapplied_[raw(partition)] = {};
  listed_.clear();
  stored_ = 0;
  newest_ = BatchId{0};
}

void CommitLog::write() {
  std::vector<CommitRecord> records;
  for (const PartitionIndex partition : awaited()) {
    const Unapplied& unapplied = unapplied_[raw(partition)];
    auto record = std::ranges::find(records, unapplied.batch, &CommitRecord::batch);
    if (record == records.end()) {
      record = records.insert(record, {.batch = unapplied.batch, .partitions = {}});
    }
    record->partitions.push_back(partition);
  }
  stored_ = records.size();
  if (records.empty()) records.push_back({.batch = newest_, .partitions = {}});
  context_.records().write_commits(records, context_.now_ms());
}

void CommitLog::commit(BatchId batch, std::span<const PartitionIndex> partitions) {
  if (QUORIS_PLANTED("transactions: a commit record is dropped before all have applied it")) {
    reset();
  }
  for (const PartitionIndex partition : partitions) add(partition, batch);
  newest_ = batch;
  write();
}

void CommitLog::deliver() {
  for (const PartitionIndex partition : awaited()) {
    Unapplied& unapplied = unapplied_[raw(partition)];
    if (!sender_.is_due(partition, unapplied.step)) continue;
    if (QUORIS_FAULT_POINT("data: an apply is sent late")) continue;
    unapplied.step = sender_.send(Purpose::apply, partition, unapplied.batch, ApplyStep{});
  }
}

void CommitLog::on_answer(const Answer& answer) {
  const PartitionIndex partition = partition_of_step(answer.id);
  if (raw(partition) >= unapplied_.size()) return;
  Unapplied& unapplied = unapplied_[raw(partition)];
  if (unapplied.step.id != answer.id) return;
  unapplied.step = {};
  if (answer.outcome == Outcome::done) unapplied.batch = BatchId{0};
}

void CommitLog::clean_up() {
  if (stored_ > 0 && awaited().empty()) write();
}

}  // namespace quoris::data
