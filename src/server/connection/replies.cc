#include "server/connection/replies.h"

#include <algorithm>
#include <span>
#include <utility>

#include "base/assert.h"
#include "base/memory_guard.h"
#include "base/planted.h"
#include "server/connection/connections.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "store/keyspace/prefetch.h"

namespace quoris::server {
namespace {

// What a client that has not logged in may leave unread: its replies are short errors. As much as
// Redis has in a client's first buffer; past it, it drops such a client.
constexpr size_t kStrangersOutputMax = 16UL * 1024;

constexpr std::string_view kUncertainHead = "-UNCERTAIN ";

// Prefetches for the sessions behind the first, whose write to its socket hides the wait.
void prefetch_ahead(std::span<Session* const> sessions) {
  if (sessions.size() > 2) store::prefetch_range(&sessions[2]->output());
  if (sessions.size() < 2) return;
  store::prefetch(sessions[1]->output().queue.get());
  store::prefetch_head(&sessions[1]->stream(), store::kCacheLine);
}

// Resolves Durability::kThisTurn. The log may end in a frame of its own, whose fsync wakes nobody.
Replies::Position end_of_changes(const Durability& durability) {
  return std::min(durability.awaited_by_all(), durability.end_of_turn());
}

}  // namespace

// --- slots --------------------------------------------------------------------------------------

ReplyQueue& Replies::queue_of(Session& session) {
  SessionOutput& output = session.output();
  if (!output.queue) output.queue = ReplyQueue::make(next_part_);
  return *output.queue;
}

SlotId Replies::open_slot(Session& session) {
  if (session.id() == growing_session_) close_growing_slot();
  // A client that has only hung up still gets slots, because they order its remaining commands.
  if (session.closes_now()) [[unlikely]]
    return {};
  SessionOutput& output = session.output();
  ReplyQueue& queue = queue_of(session);
  // While a command of a subscriber runs, what was written before it stands with the messages.
  Subscriptions* subscriptions = session.subscriptions();
  if (subscriptions != nullptr && subscriptions->holds_reply() && !subscriptions->place) {
    ByteChain ahead = subscriptions->take_ahead();
    const Position awaits = ahead.empty() ? Position{0} : session.take_awaited();
    subscriptions->place =
        queue.add_text(std::move(ahead), awaits, std::exchange(output.awaiting, {}));
  }
  if (!output.bytes.empty()) {
    queue.add_text(std::move(output.bytes), session.take_awaited(),
                   std::exchange(output.awaiting, {}));
    output.bytes.clear();
  }
  const SlotId slot{.session = session.id(),
                    .number = queue.add_slot(session.muted()),
                    .command = session.last_command};
  mark(session);
  note_room(session);
  return slot;
}

void Replies::await_log(SlotId slot, Position position) {
  Session* session = connections_.clients().find(slot.session);
  if (session == nullptr || !session->output().queue) return;
  session->output().queue->await_log(slot.number, position);
  mark(*session);
}

template <class Bytes>
void Replies::fill_with(SlotId slot, Bytes&& bytes) {
  Session* session = connections_.clients().find(slot.session);
  if (session == nullptr) return;
  // A session that is closed at once has no queue any more, but may have waited for this reply.
  if (!session->output().queue) return mark(*session);
  ReplyQueue& queue = *session->output().queue;
  queue.fill(slot.number, std::forward<Bytes>(bytes));
  // The output limit also holds for replies that wait behind an open slot.
  if (queue.is_front_filled() || queue.memory() >= kCheckBytes) mark(*session);
  note_room(*session);
}

// An error in place of the reply would hide what the command has done.
bool Replies::admit_reply(SlotId slot, size_t bytes) {
  if (bytes <= MemoryNeed::kUncheckedMax) return true;
  Session* const session = connections_.clients().find(slot.session);
  return session != nullptr &&
         connections_.client_memory().take_or_disconnect(*session, bytes, ClientMemory::Use::reply);
}

void Replies::fill(SlotId slot, ByteChain&& bytes) {
  if (!admit_reply(slot, bytes.size())) bytes.clear();
  fill_with(slot, std::move(bytes));
}

void Replies::put(SlotId slot, ByteChain&& bytes) {
  Session* session = connections_.clients().find(slot.session);
  if (session == nullptr || !session->output().queue) return;
  session->output().queue->put(slot.number, std::move(bytes));
  note_room(*session);
}

void Replies::put_early(SlotId slot, ByteChain&& bytes) {
  put(slot, std::move(bytes));
  Session* session = connections_.clients().find(slot.session);
  if (session == nullptr || !session->output().queue) return;
  session->output().queue->release_early(slot.number);
  mark(*session);
}

ByteChain Replies::retract(SlotId slot) {
  Session* session = connections_.clients().find(slot.session);
  if (session == nullptr || !session->output().queue) return {};
  return session->output().queue->retract(slot.number);
}

SlotId Replies::open_growing_slot(Session& session, GrowingSlot& owner) {
  QUORIS_ASSERT(growing_ == nullptr);
  const SlotId slot = open_slot(session);
  growing_ = &owner;
  growing_session_ = session.id();
  return slot;
}

void Replies::open_next_slot(Session& session) {
  static_cast<void>(session.output().queue->add_slot(false));
  note_room(session);
}

void Replies::put_output(Session& session, SlotId slot, uint32_t commands) {
  if (session.closes_now()) [[unlikely]]
    return;
  SessionOutput& output = session.output();
  output.queue->put(slot.number, std::move(output.bytes));
  output.bytes.clear();
  output.queue->set_commands(slot.number, commands);
  note_room(session);
}

void Replies::fill(SlotId slot, std::string_view bytes) {
  if (!admit_reply(slot, bytes.size())) bytes = {};
  if (bytes.starts_with('-')) [[unlikely]] {
    if (runtime_.values().close_on_uncertain && bytes.starts_with(kUncertainHead) && cut(slot))
      return;
    report_refusal(slot, bytes);
  }
  fill_with(slot, bytes);
}

// The node that has refused a forwarded command doesn't know all users.
void Replies::report_refusal(SlotId slot, std::string_view error) {
  if (slot.command == nullptr || !is_memory_error(error)) return;
  if (const Session* const session = connections_.clients().find(slot.session)) {
    storage_.memory_incidents().report(MemoryAction::refused, *session, slot.command->full_name,
                                       "the command or its reply does not fit on one of the nodes");
  }
}

bool Replies::cut(SlotId slot) {
  Session* session = connections_.clients().find(slot.session);
  if (session == nullptr || session->is_inner || !session->output().queue) return false;
  if (!session->output().queue->cut(slot.number)) return false;
  mark(*session);
  return true;
}

// The session goes on, or stops, as its queue has room.
void Replies::note_room(Session& session) {
  SessionOutput& output = session.output();
  const bool has_open = output.queue && output.queue->open_slots() > 0;
  output.is_on_hold = output.is_on_hold && has_open;
  const bool is_full =
      output.is_on_hold || output.awaits_resume || (output.queue && output.queue->is_full());
  if (std::exchange(output.is_full, is_full) && !is_full) connections_.clients().wake(session);
}

void Replies::charge(Session& session, size_t bytes) {
  if (!session.output().queue || !session.out().empty()) return;
  session.output().queue->charge_last(bytes);
  note_room(session);
}

void Replies::hold(Session& session) {
  session.output().is_on_hold = true;
  note_room(session);
}

void Replies::withhold(Session& session, bool pauses_commands) {
  session.output().is_withheld = true;
  session.output().awaits_resume = pauses_commands;
  note_room(session);
}

void Replies::resume(Session& session) {
  SessionOutput& output = session.output();
  output.is_withheld = output.awaits_resume = false;
  // Send now, because the session's next command may withhold its output again.
  if (output.queue && !session.closes_now()) send_ready(session);
  note_room(session);
  mark(session);
}

void Replies::delay_last_write(Session& session) {
  QUORIS_ASSERT(!session.output().delayed);
  session.output().delayed = std::make_unique<ByteChain>();
}

void Replies::end_delay(Session& session) {
  const std::unique_ptr<ByteChain> delayed = std::move(session.output().delayed);
  if (delayed && !delayed->empty()) send(session, std::move(*delayed));
}

// --- messages -----------------------------------------------------------------------------------

bool Replies::admit_message(Session& session, size_t bytes) {
  const size_t size = session.inbox().size() + bytes;
  mark(session);
  if (size <= MemoryNeed::kUncheckedMax) [[likely]]
    return true;
  if (size >= kCheckBytes) check_limit(session, bytes);
  return connections_.client_memory().take_or_disconnect(session, bytes,
                                                         ClientMemory::Use::message);
}

void Replies::hold_message(Session& session) {
  if (QUORIS_PLANTED("server: a message leaves before the log has its write")) return;
  session.hold_output(Durability::kThisTurn);
  session.output().has_held_message = true;
}

// An error can't take a message's place, so the subscriber learns of the gap by a disconnection.
void Replies::drop_held_messages(Session& session) {
  runtime_.log().write(LogLevel::warning,
                       "closing subscriber id={} addr={}: its messages announce writes that are "
                       "not on disk. Check the disk and its free space",
                       raw(session.id()), session.stream().peer_address());
  session.close_now();
}

void Replies::begin_reply(Session& session) { session.subscriptions()->hold_reply(session.out()); }

void Replies::end_reply(Session& session) {
  Subscriptions& subscriptions = *session.subscriptions();
  if (subscriptions.place) [[unlikely]] {
    queue_of(session).extend(*std::exchange(subscriptions.place, {}), subscriptions.take_ahead());
  }
  subscriptions.release_reply(session.out());
}

// --- the turn -----------------------------------------------------------------------------------

void Replies::mark(Session& session) {
  if (std::exchange(session.output().is_marked, true)) return;
  marked_.push_back(&session);
}

void Replies::forget(Session& session) {
  if (session.output().is_marked) std::erase(marked_, &session);
}

void Replies::flush() {
  // Closing a session puts nothing into this list while it is walked: marks are taken first.
  std::vector<Session*> marked;
  marked.swap(marked_);
  for (size_t i = 0; i < marked.size(); ++i) {
    prefetch_ahead(std::span(marked).subspan(i));
    Session* const session = marked[i];
    session->output().is_marked = false;
    flush(*session);
    session->go_on_reading();
    if (session->drops_output()) connections_.clients().note_closed(*session);
    if (session->closes_after_reply() && !session->output().queue &&
        !session->output().unconfirmed && !session->is_dismissed) {
      session->stream().close_after_write();
    }
  }
  if (marked_.empty()) {
    marked.clear();
    marked_.swap(marked);  // keeps its memory for the next turn
  }
}

void Replies::flush_early() {
  // Small replies don't ask for their memory. Those of so many batches take at most 4 MiB.
  constexpr uint32_t kUncheckedBatches = 16;
  if (++batches_ % kUncheckedBatches == 0) connections_.client_memory().shed_excess();
  size_t waiting = 0;
  for (Session* session : marked_) waiting += session->out().memory();
  if (waiting < kEarlyFlush) return;
  storage_.outbox().end_turn();
  // Flushing a session may close others, which marks them.
  for (Session* session : std::vector(marked_)) flush(*session);
}

void Replies::flush(Session& session) {
  SessionOutput& output = session.output();
  if (output.bytes.empty() && !output.queue) return;
  if (session.closes_now()) {
    output.bytes.clear();
    output.queue.reset();
    return;
  }
  const Durability& durability = storage_.durability();
  runtime_.stats().lasting.recent_output.note(session.output_memory(),
                                              runtime_.now_us() / 1'000'000);
  Position awaits = output.bytes.empty() ? Position{0} : session.take_awaited();
  if (awaits == Durability::kThisTurn) awaits = end_of_changes(durability);
  if (QUORIS_PLANTED("server: a reply leaves before the log has it")) awaits = {};
  if (output.queue || output.is_withheld || awaits > durability.acknowledged()) [[unlikely]] {
    // In their order: none leaves before those in front of it.
    ReplyQueue& queue = queue_of(session);
    if (!output.bytes.empty()) {
      queue.add_text(std::move(output.bytes), awaits, std::exchange(output.awaiting, {}));
    }
    queue.end_turn(end_of_changes(durability));
    if (!output.is_withheld) send_ready(session);
  } else {
    send(session, std::move(output.bytes));
    output.awaiting.clear();
    output.has_held_message = false;
  }
  output.bytes.clear();
  if (output.shows_standby) [[unlikely]] {
    output.shows_standby =
        output.queue || output.delayed || !session.is_idle() || session.progress.is_paused;
  }
  check_limit(session);
  connections_.client_memory().note(session);
}

void Replies::send(Session& session, ByteChain&& bytes) {
  if (session.drops_output()) [[unlikely]]
    return;
  if (ByteChain* const delayed = session.output().delayed.get()) [[unlikely]] {
    std::swap(*delayed, bytes);
    if (session.in_transaction()) bytes.splice(std::exchange(*delayed, {}));
    if (bytes.empty()) return;
  }
  if (session.output().shows_standby || session.output().unconfirmed) [[unlikely]]
    return hold_for_round(session, std::move(bytes));
  write(session, std::move(bytes));
}

void Replies::write(Session& session, ByteChain&& bytes) {
  NodeStats& stats = runtime_.stats();
  stats.output_bytes += bytes.size();
  ++stats.writes;
  session.stream().write(std::move(bytes));
}

void Replies::send_ready(Session& session) {
  SessionOutput& output = session.output();
  ByteChain ready;
  const Durability& durability = storage_.durability();
  if (durability.gives_up() && !output.has_held_message) [[unlikely]] {
    const std::string error = durability.uncertainty();
    const size_t replies = output.queue->take_uncertain(durability.acknowledged(), error, ready);
    for (size_t i = 0; i < replies; ++i) runtime_.count_error(error.substr(0, error.find(' ')));
  } else {
    output.queue->take_ready(durability.acknowledged(), ready);
  }
  if (!ready.empty()) send(session, std::move(ready));
  if (durability.gives_up() && output.queue->is_front_filled()) [[unlikely]]
    return drop_held_messages(session);
  if (output.queue->is_cut() && !output.unconfirmed) [[unlikely]] {
    end_delay(session);
    const bool may_lose_replies = session.stream().unsent() > 0 ||
                                  session.stream().send_queue() >= MemoryBudget::kSmallHolderBytes;
    if (session.drops_output() || !may_lose_replies) return session.close_now();
    // Replies on their way are not lost with it: the client would repeat what was surely done. The
    // queue stays, for other slots in it may yet be filled.
    if (!session.closing()) session.close_after_reply();
    return session.stream().close_after_write();
  }
  if (output.queue->empty()) {
    next_part_ = std::max(next_part_, output.queue->end());
    output.queue.reset();
    output.has_held_message = false;
  } else if (output.queue->is_front_filled() && !std::exchange(output.is_held, true)) {
    held_.push_back(session.id());
  }
  note_room(session);
}

void Replies::release() {
  const Position acknowledged = storage_.durability().acknowledged();
  const bool gives_up = storage_.durability().gives_up();
  std::erase_if(held_, [&](SessionId id) {
    Session* session = connections_.clients().find(id);
    if (session == nullptr) return true;
    SessionOutput& output = session->output();
    const bool waits =
        output.queue && output.queue->is_front_filled() && !output.queue->is_ready(acknowledged);
    if (waits && !gives_up) return false;
    output.is_held = false;
    mark(*session);
    return true;
  });
}

void Replies::check_limit(Session& session, size_t more_bytes) {
  if (session.closes_now()) return;
  const size_t pending = session.output_memory() + more_bytes;
  if (pending == 0) return;
  // The journal is sent only as fast as a follower reads it.
  if (session.is_follower) return;
  const SettingValues& values = runtime_.values();
  const bool is_subscriber = session.is_subscribed() || session.monitors_cluster;
  const OutputLimit& limit = values.client_output_buffer_limit[is_subscriber ? 2 : 0];
  const int64_t now_s = runtime_.now_us() / 1'000'000;
  const bool stranger = connections_.is_stranger(session);
  const size_t unsent = session.out().size() + session.stream().unsent();
  bool close = limit.hard != 0 && pending > limit.hard;
  close = close || (stranger && unsent > kStrangersOutputMax);
  if (limit.soft != 0 && pending > limit.soft) {
    if (session.over_soft_limit_since_s == 0) session.over_soft_limit_since_s = now_s;
    close = close || now_s - session.over_soft_limit_since_s > limit.soft_seconds;
  } else {
    session.over_soft_limit_since_s = 0;
  }
  if (!close) return;
  ++runtime_.stats().output_buffer_limit_disconnections;
  runtime_.log().write(
      LogLevel::warning,
      "closing client id={} addr={}: {} bytes of unread replies exceed {}. The client reads too "
      "slowly, or requests too much data at once",
      raw(session.id()), session.stream().peer_address(), pending,
      stranger ? "the limit for unauthenticated clients" : "client-output-buffer-limit");
  session.stream().reset_on_close();
  session.close_now();
}

}  // namespace quoris::server
