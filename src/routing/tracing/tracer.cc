#include "routing/tracing/tracer.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/units.h"
#include "cluster/member/contract/timing.h"
#include "cluster/member/member.h"
#include "cluster/member/replication.h"
#include "routing/remote_request.h"
#include "server/connection/connections.h"
#include "server/runtime/runtime.h"
#include "server/stats/text_table.h"
#include "server/storage/storage.h"

namespace quoris::server {

uint64_t Tracer::since(const Trace& trace) const {
  return (runtime_.env().clock.monotonic_ns() - trace.came_ns) / kNsPerUs;
}

void Tracer::begin(const Session& session) {
  QUORIS_ASSERT(current_ == 0);
  current_ = ++last_;
  Trace& trace = traces_[current_];
  trace.protocol = session.protocol;
  trace.came_ns = runtime_.turn_began_ns();
  if (runtime_.replication() == nullptr) {
    trace.run = runs_.begin(NodeNumber{0}, current_, std::nullopt);
  }
}

void Tracer::end(SlotId slot) {
  const uint64_t number = std::exchange(current_, 0);
  Trace& trace = traces_.at(number);
  trace.slot = slot;
  trace.has_slot = true;
  trace.ended_us = since(trace);
  if (trace.run != 0) return runs_.end(trace.run, !storage_.outbox().open_batch().empty());
  if (runtime_.replication() != nullptr) return answer_if_complete(number);
  // The request was not traced, because TracedRuns is at its limit.
  answer(trace, {});
  traces_.erase(number);
}

member::Ended Tracer::sent(member::Command& request, member::Ended ended) {
  Trace& trace = traces_.at(current_);
  const size_t part = trace.parts.size();
  const topology::ClusterMap& map = runtime_.cluster()->map();
  const PartitionIndex sequencer = member::sequencer_of(runtime_.partitions());
  const bool is_sequenced =
      request.partition == sequencer ||
      (request.script != 0 && runtime_.replication()->requests().is_redirected(request.script));
  // The sequencer is the primary of partition 0.
  const topology::Partition& entry = map.partitions[is_sequenced ? 0 : raw(request.partition)];
  trace.parts.push_back({.partition = is_sequenced ? sequencer : request.partition,
                         .to = entry.primary.node,
                         .sent_us = since(trace),
                         .steps = {},
                         .is_sequenced = is_sequenced});
  ++trace.open;
  add_trace(request.content, current_);
  return [this, number = current_, part, ended = std::move(ended)](member::Outcome outcome,
                                                                   std::string&& reply) {
    note_back(number, part);
    ended(outcome, std::move(reply));
  };
}

void Tracer::begin_in_place(PartitionIndex partition) {
  Trace& trace = traces_.at(current_);
  QUORIS_ASSERT(trace.parts.empty());
  const NodeNumber self = runtime_.cluster()->number();
  trace.parts.push_back({.partition = partition, .to = self, .sent_us = since(trace), .steps = {}});
  trace.in_place = InPlace{.run = runs_.begin(self, current_, partition),
                           .before = runtime_.replication()->position(partition).count};
  ++trace.open;
}

void Tracer::end_in_place(bool has_run) {
  Trace& trace = traces_.at(current_);
  const uint64_t after = runtime_.replication()->position(trace.parts.front().partition).count;
  runs_.end(trace.in_place->run, after != trace.in_place->before,
            has_run ? TraceEvent::ended : TraceEvent::redirected);
  static_cast<void>(runs_.take_last());  // the data path must not take it for its next request
  if (has_run) return release(current_);
  // The wait for reports begins only when the sequencer has answered.
  --trace.open;
  answer_in_place(trace);
}

void Tracer::answer_in_place(Trace& trace) {
  if (!trace.in_place) return;
  runs_.note_answered(trace.in_place->run);
  trace.parts.front().back_us = since(trace);
  trace.in_place.reset();
}

void Tracer::note_local_read(uint64_t began_ns) {
  Trace& trace = traces_.at(current_);
  trace.came_ns = std::min(trace.came_ns, began_ns);
  trace.barrier_us = since(trace);
}

void Tracer::note_wait(uint64_t began_ns, std::string_view what) {
  Trace& trace = traces_.at(current_);
  trace.came_ns = std::min(trace.came_ns, began_ns);
  note(current_, what);
}

void Tracer::note_route(std::string_view name) {
  traces_.at(current_).notes.push_back({.what = "route: " + std::string(name)});
}

void Tracer::note(uint64_t number, std::string_view what) {
  if (number == 0) return;
  Trace& trace = traces_.at(number);
  trace.notes.push_back({.at_us = since(trace), .what = std::string(what)});
}

void Tracer::note_back(uint64_t number, size_t part) {
  const auto found = traces_.find(number);
  if (found == traces_.end()) return;
  found->second.parts[part].back_us = since(found->second);
  release(number);
}

uint64_t Tracer::hold() {
  if (current_ != 0) ++traces_.at(current_).open;
  return current_;
}

member::Ended Tracer::hold_until(member::Ended ended) {
  return [this, number = hold(), inner = std::move(ended)](member::Outcome outcome,
                                                           std::string&& reply) {
    release(number);
    inner(outcome, std::move(reply));
  };
}

void Tracer::release(uint64_t number) {
  Trace& trace = traces_.at(number);
  if (--trace.open > 0) return;
  answer_in_place(trace);
  static_cast<void>(
      runtime_.env().timers.schedule(member::timing().trace_report_wait_us, [this, number] {
        const auto late = traces_.find(number);
        if (late == traces_.end()) return;
        late->second.is_late = true;
        answer_if_complete(number);
      }));
  answer_if_complete(number);
}

void Tracer::send_report(NodeNumber requester, TraceReport&& report) {
  if (requester == NodeNumber{0}) return take(std::move(report));
  member::Replication& replication = *runtime_.replication();
  replication.notify(
      requester,
      {.kind = member::Notification::Kind::traced, .subject = {}, .text = encode_report(report)});
  // The turn's messages may have been flushed already, so flush again.
  replication.on_turn_end();
}

void Tracer::on_report(std::string_view text) {
  auto report = decode_report(text);
  if (report) take(std::move(*report));
}

void Tracer::take(TraceReport&& report) {
  const auto found = traces_.find(report.trace);
  if (found == traces_.end()) return;
  Trace& trace = found->second;
  if (trace.run != 0) {
    answer(trace, lines_of(report.steps));
    traces_.erase(found);
    return;
  }
  auto part = std::ranges::find_if(trace.parts, [&](const TracePart& one) {
    return one.partition == report.partition && one.steps.empty();
  });
  if (part == trace.parts.end()) {
    // The data path sends a redirected script to the sequencer without telling the Tracer.
    const bool may_follow = trace.parts.size() == 1 && !trace.parts.front().is_sequenced;
    if (!may_follow || report.sequenced.empty() || report.steps.empty()) return;
    part = trace.parts.insert(part, {.partition = report.partition,
                                     .to = report.steps.front().node,
                                     .steps = {},
                                     .is_sequenced = true,
                                     .follows_redirect = true});
  }
  part->steps = std::move(report.steps);
  part->sequenced = std::move(report.sequenced);
  answer_if_complete(found->first);
}

void Tracer::answer_if_complete(uint64_t number) {
  const Trace& trace = traces_.at(number);
  if (!trace.has_slot || trace.open > 0) return;
  const auto has_report = [](const TracePart& part) { return !part.steps.empty(); };
  const bool has_all = std::ranges::all_of(trace.parts, has_report) &&
                       (trace.parts.empty() || !trace.parts.back().is_redirected());
  if (!trace.is_late && !has_all) return;
  const topology::ClusterMap& map = runtime_.cluster()->map();
  const auto name_of = [&map](NodeNumber node) {
    const topology::Member* const member = map.find(node);
    return member == nullptr ? std::to_string(raw(node)) : member->name;
  };
  answer(trace, lines_of(trace.parts, runtime_.cluster()->number(), name_of, trace.ended_us,
                         trace.barrier_us, trace.notes));
  traces_.erase(number);
}

void Tracer::answer(const Trace& trace, const std::vector<std::string>& lines) {
  ByteChain bytes;
  resp::ReplyWriter reply(bytes, trace.protocol);
  write_lines(reply, lines);
  connections_.replies().fill(trace.slot, std::move(bytes));
}

}  // namespace quoris::server
