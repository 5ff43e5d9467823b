#include "cluster/data/transactions/delegated_run.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/data/hints/whole_writes.h"
#include "cluster/member/contract/delegation.h"

namespace quoris::data {

namespace {

void lock_named_keys(Context& context, PartitionLocks& locks, BatchId batch, const RunStep& step) {
  member::Footprint& footprint = context.footprint();
  locks.begin(batch);
  for (const DelegatedCommand& command : step.commands) {
    context.transactions().find_footprint(command.content, footprint);
    for (const member::Footprint::Key& key : footprint.keys) locks.add_unsorted(key.name);
  }
  locks.sort();
}

bool changes_only_locked_keys(Context& context, const PartitionLocks& locks,
                              PartitionIndex partition, std::span<const store::Mutation> changes) {
  const store::PartitionLayout& layout = context.replica_store().layout();
  return std::ranges::all_of(changes, [&](const store::Mutation& one) {
    return layout.holds_keys(one.db) && layout.partition_of(one.db) == partition &&
           one.kind != store::MutationKind::flush && one.kind != store::MutationKind::swap &&
           locks.covers(one.key);
  });
}

// The sequencer would run a harmful command again at the next primary, so it gets the accusation.
// If this node is the sequencer, only the coordinator outlives it.
void execute_delegated(Context& context, const RunTarget& target, const DelegatedCommand& command,
                       uint32_t number, std::string& reply) {
  member::BusyPeers* const busy = context.parts().busy;
  const bool is_own = target.sequencer == context.self();
  const RunningRequestScope running(busy, is_own ? command.from : target.sequencer,
                                    is_own ? command.id : target.step_id | kAccusedStep);
  if (busy != nullptr && !is_own) busy->running().command = number;
  context.executor().note_origin(command.from);
  context.executor().note_write_level(Level::quorum);
  context.executor().execute(target.partition, command.content, reply);
}

// Returns false if the last result is declined, or the budget has left commands out.
bool run_within_budget(Context& context, const PartitionLocks& locks, const RunTarget& target,
                       const RunStep& step, std::vector<CommandResult>& results) {
  member::DelegatedRunner& runner = context.delegated_runner();
  const store::Outbox& outbox = context.parts().outbox;
  const size_t limit = context.parts().waiting_bytes_max;
  RunBudget& budget = context.run_budget();
  uint64_t now_us = context.now_us();
  for (const DelegatedCommand& command : step.commands) {
    if (budget.load(run_bytes_max(limit)) >= RunBudget::kFullLoad) return false;
    const size_t first_change = outbox.open_batch().size();
    CommandResult& result = results.emplace_back();
    runner.begin_command();
    execute_delegated(context, target, command, static_cast<uint32_t>(results.size()),
                      result.reply);
    const size_t bytes = std::min(runner.end_command(), limit) + result.reply.size();
    const uint64_t began_us = std::exchange(now_us, context.now_us());
    if (bytes > command_bytes_max(limit) ||
        !changes_only_locked_keys(context, locks, target.partition,
                                  outbox.open_batch().subspan(first_change)) ||
        QUORIS_FAULT_POINT("data: a primary declines a delegated command")) {
      result = {.is_heavy = true};
      return false;
    }
    result.effects = runner.take_effects();
    result.is_heavy = now_us - began_us >= RunBudget::slow_us();
    budget.spend(bytes, now_us - began_us);
  }
  return true;
}

}  // namespace

DelegatedRun run_delegated(Context& context, PartitionLocks& locks, const RunTarget& target,
                           const RunStep& step) {
  store::Outbox& outbox = context.parts().outbox;
  member::DelegatedRunner& runner = context.delegated_runner();
  lock_named_keys(context, locks, target.batch, step);
  member::Refusals refusals = context.transactions().on_locked(target.partition, {});
  // Where writes are refused, a record might not reach a quorum.
  const bool spares_validation =
      step.may_write && !refusals.is_out_of_memory && refusals.of_writes.empty();

  DelegatedRun run;
  RunAnswer& answer = run.answer;
  answer.results.reserve(step.commands.size());
  outbox.begin();
  runner.begin_run(target.batch, step.now_ms, std::move(refusals));
  answer.is_complete = run_within_budget(context, locks, target, step, answer.results);
  if (answer.is_complete) {
    EncodedWrites encoder(run.mutations, &outbox.breath());
    for (const store::Mutation& mutation : outbox.open_batch()) encoder.emit(mutation);
  }
  runner.end_run();
  outbox.end();

  const auto has_effects = [](const CommandResult& one) { return !one.effects.empty(); };
  answer.is_prepared = answer.is_complete && (spares_validation || !run.mutations.empty() ||
                                              std::ranges::any_of(answer.results, has_effects));
  answer.load = context.run_budget().load(run_bytes_max(context.parts().waiting_bytes_max));
  return run;
}

}  // namespace quoris::data
