#include "cluster/data/transactions/step_sender.h"

#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/member/contract/timing.h"

namespace quoris::data {

namespace {

constexpr unsigned kStepPartitionBits = 16;
constexpr unsigned kPurposeBits = 3;

// Step ids stay below the ids of hints.
constexpr uint32_t kSerialMax = (uint32_t{1} << 30) - 1;

}  // namespace

Purpose purpose_of(uint64_t step_id) {
  return static_cast<Purpose>(step_id >> kStepPartitionBits & ((1U << kPurposeBits) - 1));
}

PartitionIndex partition_of_step(uint64_t step_id) {
  return static_cast<PartitionIndex>(static_cast<uint16_t>(step_id));
}

uint64_t StepSender::new_id(Purpose purpose, PartitionIndex partition) {
  if (serial_ == 0) serial_ = QUORIS_LIMIT("age: ids are near their end", 0, kSerialMax - 50);
  serial_ = serial_ % kSerialMax + 1;
  return (uint64_t{serial_} << kPurposeBits | raw(purpose)) << kStepPartitionBits | raw(partition);
}

bool StepSender::can_reach(const topology::Partition* entry) const {
  return entry != nullptr && context_.is_current(entry->primary) &&
         (entry->primary.node == context_.self() ||
          context_.peers().has_heard(entry->primary.node));
}

SentStep StepSender::send(Purpose purpose, PartitionIndex partition, BatchId batch,
                          StepAction&& action) {
  const topology::Partition* const entry = context_.entry(partition);
  if (!can_reach(entry)) return {};
  const SentStep sent{.id = new_id(purpose, partition), .epoch = entry->epoch};
  if (!QUORIS_PLANTED("spools: steps carry no clock")) context_.pass_clock(entry->primary.node);
  context_.send(entry->primary.node,
                BatchStep{.where = {.partition = partition, .epoch = entry->epoch},
                          .id = sent.id,
                          .batch = batch,
                          .action = std::move(action)});
  return sent;
}

void StepSender::abort(PartitionIndex partition, BatchId batch) {
  const topology::Partition* const entry = context_.entry(partition);
  if (entry == nullptr) return;
  const NodeNumber node = entry->primary.node;
  if (node != context_.self() && !context_.peers().has_heard(node)) return;
  context_.send(node, BatchStep{.where = {.partition = partition, .epoch = entry->epoch},
                                .batch = batch,
                                .action = AbortStep{}});
}

bool StepSender::is_due(PartitionIndex partition, const SentStep& step) const {
  const topology::Partition* const entry = context_.entry(partition);
  return step.id == 0 || (entry != nullptr && entry->epoch != step.epoch);
}

bool StepSender::is_available(PartitionIndex partition) const {
  if (!can_reach(context_.entry(partition))) return false;
  return silent_.empty() || (!silent_.contains(partition) &&
                             !context_.is_silent(partition, member::timing().step_node_silence_us));
}

void StepSender::ping(BatchId batch) {
  for (auto& [partition, ping] : silent_) {
    if (is_due(partition, ping)) ping = send(Purpose::ping, partition, batch, LockStep{});
  }
}

void StepSender::on_ping_answer(const Answer& answer) {
  const auto silent = silent_.find(partition_of_step(answer.id));
  if (silent == silent_.end() || silent->second.id != answer.id) return;
  if (answer.outcome == Outcome::done) {
    silent_.erase(silent);
  } else {
    silent->second = {};
  }
}

}  // namespace quoris::data
