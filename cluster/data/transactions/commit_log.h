// CommitLog: the committed batches that some partition may not have applied yet.
//
// The sequencer tells each partition to apply its batch until that partition acknowledges. Only the
// newest batch per partition is kept: a partition prepares a batch after it has applied the last.
// docs/internals/requests.md, "Transactions".
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "cluster/data/transactions/step_sender.h"

namespace quoris::data {

class CommitLog {
 public:
  CommitLog(Context& context, StepSender& sender)
      : context_(context), sender_(sender), unapplied_(context.capacity()) {}

  // Reads the commit records that earlier sequencers have left.
  void load();
  void reset();

  // Logs the commit record of a batch, as one change of the sequencer's partition.
  void commit(BatchId batch, std::span<const PartitionIndex> partitions);
  // Sends the ApplySteps that are due. REQUIRES: all commit records are on a quorum in this epoch.
  void deliver();
  void on_answer(const Answer& answer);
  // Drops the stored records, once all partitions have acknowledged.
  void clean_up();

  [[nodiscard]] bool awaits(PartitionIndex partition, BatchId batch) const {
    return unapplied_[raw(partition)].batch == batch && batch != BatchId{0};
  }

  [[nodiscard]] size_t stored() const { return stored_; }

 private:
  struct Unapplied {
    BatchId batch{0};  // 0 once the partition has acknowledged
    SentStep step = {};
    bool is_listed = false;
  };

  void add(PartitionIndex partition, BatchId batch);
  void add_half_applied();
  // Returns the partitions that have yet to acknowledge a batch.
  [[nodiscard]] std::span<const PartitionIndex> awaited();
  void write();

  Context& context_;
  StepSender& sender_;
  std::vector<Unapplied> unapplied_;    // for each partition
  std::vector<PartitionIndex> listed_;  // awaited(), and those that have acknowledged since
  size_t stored_ = 0;                   // records that name a partition
  BatchId newest_{0};
};

}  // namespace quoris::data
