#include "routing/in_place/segments.h"

#include <algorithm>
#include <iterator>
#include <memory>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/planted.h"
#include "command/errors.h"
#include "routing/driver.h"
#include "routing/pipeline/limits.h"
#include "routing/shared_data.h"
#include "routing/tracing/tracer.h"
#include "server/connection/session.h"

namespace quoris::server {

namespace {

// The memory of ended segments that is kept for reuse.
constexpr size_t kSpareSegmentBytesMax = size_t{512} << 10;

}  // namespace

// --- growing ------------------------------------------------------------------------------------

void Segments::begin(Session& session, PartitionIndex partition, uint64_t began_ns) {
  QUORIS_ASSERT(!is_growing());
  if (spare_.empty()) {
    open_.emplace_back(*this);
  } else {
    spare_bytes_ -= spare_.front().memory();
    open_.splice(open_.end(), spare_, spare_.begin());
  }
  commands_max_ = std::min(pipeline_limits::kCommandsMax, shared_.backpressure().room_for(session));
  session_ = &session;
  Open& segment = open_.back();
  segment.position = std::prev(open_.end());
  segment.journal.restart(session, partition);
  segment.slot = replies_.open_growing_slot(session, *this);
  segment.began_ns = began_ns;
  segment.trace = shared_.tracer().hold();
}

void Segments::add(const SegmentJournal::Entry& entry, const member::RunResult& result,
                   std::span<const std::string_view> arguments, SegmentJournal::Script* script) {
  QUORIS_ASSERT(is_growing());
  QUORIS_ASSERT(entry.before <= entry.after);
  SegmentJournal& journal = open_.back().journal;
  if (journal.entries().empty()) {
    result_ = result;
  } else {
    result_.add(result);
  }
  if (script == nullptr) {
    journal.add(entry, *session_, arguments);
  } else {
    journal.add_script(entry, *session_, arguments, std::move(*script));
  }
  last_command_ = session_->next_command();
  if (journal.entries().size() >= commands_max_ ||
      journal.bytes() + result_.change_bytes + entry.reply_end >= pipeline_limits::kBytesMax) {
    close();
  }
}

void Segments::on_close() {
  QUORIS_ASSERT(is_growing());
  Session& session = *std::exchange(session_, nullptr);
  Open& segment = open_.back();
  QUORIS_ASSERT(segment.size() > 0);
  const SegmentJournal& journal = segment.journal;
  Backpressure& backpressure = shared_.backpressure();
  ++stats_.segments;
  stats_.commands += segment.size();
  segment.group = driver_.reply_groups().join(session, segment.slot, backpressure.open_requests(),
                                              segment.began_ns, &session.out(), last_command_);
  replies_.put_output(session, segment.slot, segment.size());
  segment.cost =
      backpressure.open_segment(session, segment.size(), journal.scripts(), journal.bytes());
  driver_.begin_writes(session, journal.writes());
  shared_.replication().requests().settle_segment(
      journal.summary(), segment, result_,
      [this, &segment](member::Outcome /*done*/, std::string&& /*empty*/) { on_done(segment); });
}

// --- success ------------------------------------------------------------------------------------

void Segments::on_done(Open& segment) {
  driver_.end_all(segment.slot.session, segment.journal, segment.began_ns);
  driver_.reply_groups().fill(segment.group, segment.slot, {});
  recycle(segment);
}

void Segments::recycle(Open& segment) {
  if (segment.trace != 0) [[unlikely]]
    shared_.tracer().release(segment.trace);
  shared_.backpressure().close_request(segment.cost, segment.size());
  segment.journal.drop_scripts();
  if (spare_bytes_ + segment.memory() > kSpareSegmentBytesMax ||
      segment.memory() > pipeline_limits::kBytesMax) {
    open_.erase(segment.position);
    return;
  }
  spare_bytes_ += segment.memory();
  spare_.splice(spare_.begin(), open_, segment.position);
}

// --- expansion ----------------------------------------------------------------------------------

struct Segments::Expansion {
  std::vector<Response> responses;
  size_t missing = 0;
  size_t taken = 0;         // the entries whose replies have left
  ByteChain original = {};  // the first replies of the others, once they are out of the slot
};

std::vector<member::SegmentEntry> Segments::expand(Open& segment) {
  ++stats_.expanded;
  const SegmentJournal& journal = segment.journal;
  if (journal.writes() > 0 && journal.writes() < segment.size()) {
    QUORIS_REACHED("server: a segment of reads and writes expands");
  }
  const auto expansion =
      std::make_shared<Expansion>(Expansion{std::vector<Response>(segment.size()), segment.size()});
  std::vector<member::SegmentEntry> entries;
  for (const SegmentJournal::Entry& entry : journal.entries()) {
    if (entry.is_exec) QUORIS_REACHED("server: a segment with an EXEC expands");
    if (entry.script != 0) QUORIS_REACHED("server: a segment with a script expands");
    const size_t index = entries.size();
    const auto ended = [this, &segment, expansion, index](member::Outcome outcome,
                                                          std::string&& reply) {
      if (outcome == member::Outcome::redirected) return on_pop_lost(segment, expansion, index);
      expansion->responses[index] = {.outcome = outcome, .reply = std::move(reply)};
      count_entry(segment, index, expansion->responses[index]);
      on_entry_ended(segment, *expansion);
    };
    entries.push_back({.command = journal.command_at(index),
                       .ended = ended,
                       .before = entry.before,
                       .after = entry.after});
  }
  return entries;
}

void Segments::count_entry(const Open& segment, size_t index, Response& response) {
  const SegmentJournal::Entry& entry = segment.journal.entries()[index];
  // An error would deny that a pipelined EXEC has run, which the versions have guarded.
  if (entry.is_watch && response.outcome != member::Outcome::done) {
    QUORIS_REACHED("server: a WATCH in a segment fails");
    if (!QUORIS_PLANTED("watch: a version that timed out stays valid"))
      driver_.spoil_watch(segment.slot.session);
    response = {};
  }
  driver_.end_one(segment.slot.session, asked_at(segment.journal.levels(), !entry.is_read),
                  segment.began_ns, response);
}

// All earlier entries have ended. Their replies leave now, because the pop may block for good.
void Segments::on_pop_lost(Open& segment, const ExpansionPtr& expansion, size_t index) {
  const SessionId id = segment.slot.session;
  const auto ended = [this, &segment, expansion, index](std::string&& reply) {
    Response& response = expansion->responses[index];
    if (reply == command::errors::kUncertain) response.outcome = member::Outcome::uncertain;
    response.reply = std::move(reply);
    on_entry_ended(segment, *expansion);
  };
  driver_.end_request(id, segment.journal.entries()[index].is_read ? 0 : 1, member::Outcome::done);
  // With close-on-uncertain, the connection has to end at such a reply.
  if (std::ranges::count(expansion->responses, member::Outcome::uncertain, &Response::outcome) >
      0) {
    shared_.replication().requests().resume_lane(raw(id), false);
    return ended(std::string(driver_.error_reply(member::Outcome::refused, id)));
  }
  if (!QUORIS_PLANTED("segments: a lost pop withholds earlier replies")) {
    replies_.put_early(segment.slot, take_replies(segment, *expansion, index).certain);
  }
  shared_.router().run_lost_pop(id, segment.journal.command_at(index), true, ended);
}

SegmentJournal::Assembled Segments::take_replies(const Open& segment, Expansion& expansion,
                                                 size_t end) {
  if (expansion.original.empty()) expansion.original = replies_.retract(segment.slot);
  // A connection that was closed has lost its output.
  if (expansion.original.empty()) return {};
  return segment.journal.assemble(expansion.original, std::exchange(expansion.taken, end),
                                  Responses(expansion.responses).first(end));
}

void Segments::on_entry_ended(Open& segment, Expansion& expansion) {
  QUORIS_ASSERT(expansion.missing > 0);
  if (--expansion.missing > 0) return;
  SegmentJournal::Assembled replies = take_replies(segment, expansion, segment.size());
  replies_.put(segment.slot, std::move(replies.certain));
  driver_.reply_groups().fill(segment.group, segment.slot, std::move(replies.rest));
  recycle(segment);
}

}  // namespace quoris::server
