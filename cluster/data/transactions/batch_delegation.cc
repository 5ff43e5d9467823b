// Batch: the steps of a batch whose commands run at their own primaries.
// docs/internals/transactions.md, "Delegated commands".
#include <algorithm>
#include <span>
#include <utility>

#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"
#include "cluster/data/transactions/batch.h"

namespace quoris::data {

std::span<const Batch::Assignment> Batch::assigned_to(PartitionIndex partition) const {
  return std::ranges::equal_range(delegation_->assignments, partition, {}, &Assignment::partition);
}

void Batch::request_runs() {
  if (!drop_cancelled()) return;
  QUORIS_REACHED("data: a batch is delegated");
  ++runs_;
  std::vector<Assignment>& assignments = delegation_->assignments;
  assignments.reserve(requests_.size());
  size_t bytes = 0;
  for (Transaction& one : requests_) {
    assignments.push_back({.partition = one.needs.keys.front().partition, .command = &one});
    locks_.add_share(assignments.back().partition);
    delegation_->may_write = delegation_->may_write || !one.request.is_read;
    bytes += one.request.content.size();
  }
  std::ranges::stable_sort(assignments, {}, &Assignment::partition);
  delegation_->now_ms = context_.now_ms();
  for (LockSet::Share* const share : locks_.shares()) {
    if (phase_ != Phase::locking) return;
    request_run(*share);
  }
  start_timeout(bytes);
}

void Batch::request_run(LockSet::Share& share) {
  const std::span<const Assignment> assigned = assigned_to(share.partition);
  RunStep step{.now_ms = delegation_->now_ms, .may_write = delegation_->may_write};
  step.commands.reserve(assigned.size());
  for (const Assignment& one : assigned) {
    const Transaction& command = *one.command;
    if (command.failure) return fail(share.partition);  // the last primary has accused it
    step.commands.push_back(
        {.from = command.from, .id = command.request.id, .content = command.request.content});
  }
  await(share, sender_.send(Purpose::run, share.partition, id_, std::move(step)));
}

void Batch::on_run_answer(LockSet::Share& share, std::string_view reply) {
  Delegation& delegation = *delegation_;
  const std::span<const Assignment> assigned = assigned_to(share.partition);
  std::optional<RunAnswer> answer = decode_fields<RunAnswer>(reply);
  // An error stands in for an answer that this node has no memory to receive.
  if (!answer || answer->results.size() > assigned.size())
    answer = RunAnswer{.results = {{.is_heavy = true}}};
  share.has_grant = true;
  share.is_prepared = answer->is_prepared;
  delegation.is_complete =
      delegation.is_complete && answer->is_complete && answer->results.size() == assigned.size();
  delegation.results += answer->results.size();
  delegation.answer_bytes += reply.size();
  delegation.load = std::max(delegation.load, answer->load);
  for (size_t i = 0; i < answer->results.size(); ++i) {
    Transaction& command = *assigned[i].command;
    CommandResult& result = answer->results[i];
    command.reply = std::move(result.reply);
    command.effects = std::move(result.effects);
    command.failure.reset();  // the withdrawal of an accusation may be late
    if (result.is_heavy) command.venue = Venue::returned;
  }
}

void Batch::on_accusation(uint64_t step_id, const member::Accusation& accusation) {
  const LockSet::Share* const share = locks_.find_share(partition_of_step(step_id));
  if (!delegation_ || share == nullptr || share->awaited != step_id) return;
  if (QUORIS_PLANTED("delegation: the sequencer ignores an accusation")) return;
  const std::span<const Assignment> assigned = assigned_to(share->partition);
  if (accusation.command == 0 || accusation.command > assigned.size()) return;
  std::optional<member::TransactionFailure>& failure =
      assigned[accusation.command - 1].command->failure;
  failure.reset();
  if (accusation.harm != member::Harm::none) failure = member::TransactionFailure::harmful;
}

// The other partitions can't commit a part of their runs, so an incomplete one ends the batch.
void Batch::conclude_runs() {
  const Delegation& delegation = *delegation_;
  // The commit record carries the replies of all nodes.
  const auto answer_load = static_cast<uint32_t>(RunBudget::kFullLoad * delegation.answer_bytes /
                                                 run_bytes_max(context_.parts().waiting_bytes_max));
  const bool is_too_large = answer_load > 2 * RunBudget::kFullLoad && requests_.size() > 1;
  const uint32_t load = std::max(answer_load, delegation.load);
  if (!delegation.is_complete || is_too_large) {
    QUORIS_REACHED("data: a delegated batch is cut short");
    if (load >= RunBudget::kFullLoad) {
      queue_.resize_delegation(delegation.results, load);
    } else {
      queue_.halve_delegation();
    }
    phase_ = Phase::cut_short;
    return;
  }
  queue_.resize_delegation(requests_.size(), load);
  member::TransactionRunner& runner = context_.transactions();
  runner.begin_adoption();
  for (const Transaction& one : requests_) {
    if (!one.request.is_read || !one.effects.empty())
      runner.adopt(one.request.content, one.effects);
  }
  request_validations();
}

// Every prepare record is on a quorum by now, so no replica hides the batch's writes from a reader
// who has seen a later write to a key that was only read.
void Batch::request_validations() {
  phase_ = Phase::voting;
  for (LockSet::Share* const share : locks_.shares()) {
    if (phase_ != Phase::voting) return;
    has_written_ = has_written_ || share->is_prepared;
    if (share->is_prepared || QUORIS_PLANTED("delegation: a read needs no validation")) continue;
    QUORIS_REACHED("data: a delegated read is validated");
    await(*share, sender_.send(Purpose::vote, share->partition, id_, ValidateStep{}));
  }
  if (phase_ == Phase::voting && awaited_ == 0) phase_ = Phase::voted;
  start_timeout(0);
}

}  // namespace quoris::data
