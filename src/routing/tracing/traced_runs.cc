#include "routing/tracing/traced_runs.h"

#include <utility>

#include "base/units.h"
#include "cluster/member/contract/timing.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

// A run whose reply has not been sent after this many timer periods is ended.
constexpr unsigned kPatienceMax = 160;

}  // namespace

NodeNumber TracedRuns::self() const {
  return runtime_.cluster() == nullptr ? NodeNumber{0} : runtime_.cluster()->number();
}

uint64_t TracedRuns::begin(NodeNumber requester, uint64_t trace,
                           std::optional<PartitionIndex> partition) {
  if (runs_.size() >= kRunsMax) return 0;
  const uint64_t number = ++last_;
  Run& run = runs_[number];
  run.requester = requester;
  run.partition = partition;
  // A request that this node sent to itself arrived just now, not at the start of the turn.
  const bool is_own = partition && requester == self();
  run.came_ns = is_own ? runtime_.env().clock.monotonic_ns() : runtime_.turn_began_ns();
  run.report.trace = trace;
  run.report.partition = partition.value_or(PartitionIndex{0});
  run.report.steps.push_back({.event = TraceEvent::arrived, .node = self(), .at_us = 0});
  add(run, TraceEvent::began);
  wait_for(number);
  return number;
}

void TracedRuns::wait_for(uint64_t number) {
  static_cast<void>(
      runtime_.env().timers.schedule(member::timing().trace_replica_wait_us, [this, number] {
        const auto run = runs_.find(number);
        if (run == runs_.end()) return;
        const bool was_answered = std::exchange(run->second.was_answered, run->second.is_answered);
        if (was_answered || ++run->second.patience == kPatienceMax) return finish(run);
        wait_for(number);
      }));
}

uint64_t TracedRuns::since(const Run& run) const {
  return (runtime_.env().clock.monotonic_ns() - run.came_ns) / kNsPerUs;
}

void TracedRuns::add(Run& run, TraceEvent event, NodeNumber node) {
  run.report.steps.push_back({.event = event, .node = node, .at_us = since(run)});
}

void TracedRuns::add(Run& run, TraceEvent event) { add(run, event, self()); }

void TracedRuns::end(uint64_t number, bool has_changed, TraceEvent event) {
  const auto found = runs_.find(number);
  if (found == runs_.end()) return;
  add(found->second, event);
  ended_last_ = number;
  follow(found->second, has_changed);
}

uint64_t TracedRuns::begin_sequenced(NodeNumber requester, uint64_t trace) {
  // The commit record is a change of partition 0.
  const uint64_t number = begin(requester, trace, PartitionIndex{0});
  if (number == 0) return 0;
  TraceReport& report = runs_.at(number).report;
  report.partition = member::sequencer_of(runtime_.partitions());
  report.steps.pop_back();  // execution has not started
  note_sequenced(number, member::TransactionEvent::queued, 0);
  return number;
}

void TracedRuns::note_sequenced(uint64_t number, member::TransactionEvent event, uint32_t detail) {
  using Event = member::TransactionEvent;
  const auto found = runs_.find(number);
  if (found == runs_.end()) return;
  Run& run = found->second;
  SequencerStep step{.event = event, .at_us = since(run), .count = detail};
  if (event == Event::lock_requested || event == Event::lock_granted ||
      event == Event::prepare_requested || event == Event::validation_requested ||
      event == Event::voted || event == Event::failed) {
    const auto partition = static_cast<PartitionIndex>(detail);
    const topology::Partition* const entry = runtime_.cluster()->map().find(partition);
    if (entry != nullptr) step.node = entry->primary.node;
    step.count = 1;
    step.partitions = {partition};
  }
  run.sequenced.add(std::move(step));
  if (event == Event::committed || event == Event::validated || event == Event::refused)
    follow(run, event == Event::committed);
  if (event == Event::refused) note_answered(number);
}

void TracedRuns::follow(Run& run, bool has_changed) {
  run.has_ended = true;
  run.has_changed = has_changed;
  if (!has_changed || !run.partition) return;
  const member::LocalReplica replica = runtime_.replication()->replica(*run.partition);
  run.change = replica.position.count;
  run.replicas = replica.entry.replicas;
  std::erase(run.replicas, self());
}

void TracedRuns::note_answered(uint64_t number) {
  const auto found = runs_.find(number);
  if (found == runs_.end()) return;
  // Record this turn's replica acknowledgements first, so that they precede the reply in the trace.
  poll_replicas(found->second);
  found->second.is_answered = true;
  add(found->second, TraceEvent::answered);
}

void TracedRuns::end_turn() {
  for (auto& [number, run] : runs_) {
    if (run.has_ended && !run.log_end) run.log_end = storage_.durability().end_of_turn();
  }
  poll();
}

void TracedRuns::poll() {
  for (auto at = runs_.begin(); at != runs_.end();) {
    const auto run = at++;
    if (!run->second.log_end) continue;
    poll_log(run->second);
    poll_replicas(run->second);
    if (is_complete(run->second)) finish(run);
  }
}

void TracedRuns::poll_log(Run& run) {
  const Durability& durability = storage_.durability();
  const persistence::AppendLog* const log = durability.log();
  const bool is_logged = log != nullptr && runtime_.values().appendonly && run.has_changed;
  if (is_logged && !run.is_written && log->written() >= *run.log_end) {
    run.is_written = true;
    add(run, TraceEvent::written);
  }
  if (is_logged && !run.is_synced && log->synced() >= *run.log_end) {
    run.is_synced = true;
    add(run, TraceEvent::synced);
  }
  const bool may_leave = !run.has_changed || durability.acknowledged() >= *run.log_end;
  if (!run.partition && !run.is_answered && may_leave) {
    run.is_answered = true;
    add(run, TraceEvent::answered);
  }
}

void TracedRuns::poll_replicas(Run& run) {
  if (run.replicas.empty()) return;
  const member::Replication& replication = *runtime_.replication();
  const member::LocalReplica replica = replication.replica(*run.partition);
  if (!replica.is_led) return;
  std::erase_if(run.replicas, [&](NodeNumber node) {
    const std::optional<uint64_t> lag = replication.lag_of(*run.partition, node);
    const bool has_it = lag && run.change + *lag <= replica.position.count;
    if (has_it) add(run, TraceEvent::copied, node);
    return has_it;
  });
}

bool TracedRuns::is_complete(const Run& run) const {
  const bool is_safe = !run.has_changed || storage_.durability().acknowledged() >= *run.log_end;
  return run.is_answered && is_safe && run.replicas.empty();
}

void TracedRuns::finish(Runs::iterator run) {
  for (const NodeNumber replica : run->second.replicas)
    add(run->second, TraceEvent::awaited, replica);
  run->second.report.sequenced = run->second.sequenced.all();
  auto node = runs_.extract(run);
  ended_(node.mapped().requester, std::move(node.mapped().report));
}

}  // namespace quoris::server
