// StepSender: sends the sequencer's steps to primaries, and tracks which partitions don't respond.
//
// A partition that has failed a batch is *silent* until it answers a lock request without keys.
// Transactions that need it wait, so that they don't hold locks elsewhere in vain.
#pragma once

#include <cstdint>
#include <map>

#include "cluster/data/context.h"

namespace quoris::data {

// The purpose of a step. Its id contains the purpose and the partition, and is never 0.
enum class Purpose : uint8_t { lock, vote, apply, ping, verdict, query, run };

[[nodiscard]] Purpose purpose_of(uint64_t step_id);
[[nodiscard]] PartitionIndex partition_of_step(uint64_t step_id);

// A step that awaits its answer. An id of 0 means that it is still to be sent.
struct SentStep {
  uint64_t id = 0;
  Epoch epoch{0};
};

class StepSender {
 public:
  explicit StepSender(Context& context) : context_(context) {}

  [[nodiscard]] uint64_t new_id(Purpose purpose, PartitionIndex partition);
  // Sends a step to the partition's primary in its current epoch, unless that is unreachable.
  SentStep send(Purpose purpose, PartitionIndex partition, BatchId batch, StepAction&& action);
  // Sends an abort even while the link is down, so that it follows the batch's other steps.
  void abort(PartitionIndex partition, BatchId batch);

  // Returns true if the step is still to be sent, or its epoch has ended.
  [[nodiscard]] bool is_due(PartitionIndex partition, const SentStep& step) const;

  // --- silent partitions ------------------------------------------------------------------------
  [[nodiscard]] bool is_available(PartitionIndex partition) const;

  void note_silent(PartitionIndex partition) { silent_.try_emplace(partition); }

  // Sends the pings that are due, under the id of the latest batch.
  void ping(BatchId batch);
  void on_ping_answer(const Answer& answer);

  void reset() { silent_.clear(); }

 private:
  [[nodiscard]] bool can_reach(const topology::Partition* entry) const;

  Context& context_;
  uint32_t serial_ = 0;
  std::map<PartitionIndex, SentStep> silent_;  // each with its ping
};

}  // namespace quoris::data
