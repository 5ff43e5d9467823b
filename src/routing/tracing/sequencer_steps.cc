#include "routing/tracing/sequencer_steps.h"

#include <fmt/format.h>

#include <utility>

namespace quoris::server {

using member::TransactionEvent;

namespace {

constexpr size_t kNamedPartitionsMax = 6;

// For example "partition 7", or "partitions 1, 2, 3, 4, 5, 6 and 165 more".
std::string partition_list(const SequencerStep& step) {
  std::string text = step.count == 1 ? "partition" : "partitions";
  for (size_t i = 0; i < step.partitions.size(); ++i) {
    text += fmt::format("{} {}", i == 0 ? "" : ",", raw(step.partitions[i]));
  }
  if (step.count <= step.partitions.size()) return text;
  return fmt::format("{} and {} more", text, step.count - step.partitions.size());
}

}  // namespace

void SequencerSteps::add(SequencerStep step) {
  for (auto same = steps_.rbegin(); same != steps_.rend() && same->event == step.event; ++same) {
    if (same->node != step.node) continue;
    if (step.partitions.empty()) return;
    same->at_us = step.at_us;
    ++same->count;
    if (same->partitions.size() < kNamedPartitionsMax) {
      same->partitions.push_back(step.partitions.front());
    }
    return;
  }
  const bool is_first = steps_.empty() || steps_.back().event != step.event;
  if (step.event == TransactionEvent::lock_requested && is_first) ++lock_rounds_;
  if (step.event == TransactionEvent::run_started) ++runs_;
  const bool is_lock = step.event == TransactionEvent::lock_requested ||
                       step.event == TransactionEvent::lock_granted;
  step.round = is_lock ? lock_rounds_ : runs_;
  if (steps_.size() == kStepsMax) steps_.erase(steps_.begin() + kStepsMax / 2);
  steps_.push_back(std::move(step));
}

std::string describe(const SequencerStep& step, const NameOfNode& name_of) {
  const auto where = [&] {
    return fmt::format("{} for {}", name_of(step.node), partition_list(step));
  };
  switch (step.event) {
    case TransactionEvent::queued:
      return "queued for a batch";
    case TransactionEvent::set_aside:
      return "waiting for an unavailable partition";
    case TransactionEvent::batched:
      return fmt::format("batch of {} started", step.count);
    case TransactionEvent::lock_requested:
      return fmt::format("lock round {}: sent to {}", step.round, where());
    case TransactionEvent::lock_granted:
      return fmt::format("lock round {}: granted by {}", step.round, where());
    case TransactionEvent::run_started:
      return fmt::format("run {} started", step.round);
    case TransactionEvent::run_finished:
      return fmt::format("run {} finished", step.round);
    case TransactionEvent::run_undone:
      return "run discarded: the batch needs more locks";
    case TransactionEvent::prepare_requested:
      return "prepare: sent to " + where();
    case TransactionEvent::validation_requested:
      return "lock validation: sent to " + where();
    case TransactionEvent::voted:
      return "yes vote from " + where();
    case TransactionEvent::failed:
      return "refusal or no answer from " + where();
    case TransactionEvent::aborted:
      return "batch aborted";
    case TransactionEvent::committed:
      return "commit record added to partition 0";
    case TransactionEvent::validated:
      return "nothing to commit";
    case TransactionEvent::refused:
      return "refused: a partition or a replica is unavailable";
  }
  return {};
}

}  // namespace quoris::server
