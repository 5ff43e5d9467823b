// SequencerSteps: the steps of a traced transaction at the sequencer, and their text. Pure.
//
// The steps of one round that concern the same node are merged, and have the time of the last.
// Limit: kStepsMax steps. Beyond that, the oldest after the first half are dropped.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "cluster/member/contract/transaction_event.h"

namespace quoris::server {

using NameOfNode = std::function<std::string(NodeNumber)>;

struct SequencerStep {
  member::TransactionEvent event = member::TransactionEvent::queued;
  uint64_t at_us = 0;
  uint32_t round = 0;                           // of lock steps and runs, from 1
  NodeNumber node{0};                           // the primary of `partitions`
  uint32_t count = 0;                           // of partitions, or of the requests in the batch
  std::vector<PartitionIndex> partitions = {};  // the first few

  static constexpr FieldList<&SequencerStep::event, &SequencerStep::at_us, &SequencerStep::round,
                             &SequencerStep::node, &SequencerStep::count,
                             &SequencerStep::partitions>
      kFields{};
};

class SequencerSteps {
 public:
  static constexpr size_t kStepsMax = 200;

  // Numbers the step's round, and adds or merges it. It has at most one partition.
  void add(SequencerStep step);

  [[nodiscard]] const std::vector<SequencerStep>& all() const { return steps_; }

 private:
  std::vector<SequencerStep> steps_;
  uint32_t lock_rounds_ = 0;
  uint32_t runs_ = 0;
};

// Returns an empty string for an unknown event.
[[nodiscard]] std::string describe(const SequencerStep& step, const NameOfNode& name_of);

}  // namespace quoris::server
