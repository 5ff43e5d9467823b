#include "sites/replicaof/stored_stream.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/fault_point.h"
#include "cluster/member/replication.h"
#include "server/storage/local_journal.h"
#include "server/storage/storage.h"
#include "sites/journal/journal_client.h"

namespace quoris::server {

namespace {

// Pieces that wait are joined up to this size. A cluster stores one such request per round trip.
constexpr size_t kJoinedPieceBytesMax = size_t{512} << 10;
constexpr uint64_t kStreamRetryUs = 20'000;

}  // namespace

bool can_store_stream(const LinkParts& parts) {
  Runtime& runtime = parts.runtime;
  if (runtime.cluster() == nullptr) return parts.storage.journal().is_owner();
  return runtime.replication() != nullptr;
}

DbIndex stream_database(uint64_t database) {
  return static_cast<DbIndex>(std::min<uint64_t>(database, UINT16_MAX));
}

StoredStream::StoredStream(const LinkParts& parts, Events events, std::string& missing)
    : parts_(parts),
      events_(std::move(events)),
      missing_(missing),
      generation_(parts.runtime.upstream().generation()),
      retry_(parts.runtime, [this] {
        send();
        events_.on_progress();
      }) {}

// --- changes of the journal ----------------------------------------------------------------------

void StoredStream::open() { enqueue(Action::status); }

void StoredStream::move_to(const LinkCheckpoint& point) {
  received_ = point;
  id_ = point.replication_id;
  stored_ = point.offset;
  floor_ = 0;
  rewind(stored_);
}

void StoredStream::resume(std::string id) {
  move_to({.replication_id = std::move(id),
           .offset = journal_.end,
           .database = raw(journal_.header.database.value_or(DbIndex{0}))});
}

void StoredStream::restart(const LinkCheckpoint& start) {
  move_to(start);
  enqueue(Action::reset);
}

void StoredStream::follow(const std::string& id) {
  const bool is_new = std::exchange(received_.replication_id, id) != id;
  if (is_new || !journal_.header.is_following) enqueue(Action::follow);
}

void StoredStream::discard() {
  QUORIS_ASSERT(is_idle());
  move_to({});
  enqueue(Action::stop);
}

void StoredStream::promote() { enqueue(Action::promote); }

void StoredStream::note_missing(std::string what) {
  missing_ = std::move(what);
  if (parts_.runtime.cluster() != nullptr || id_.empty() || !can_store_stream(parts_))
    return enqueue(Action::note_missing);
  // A standalone node is applying the stream, so this joins the change that passes the gap.
  static_cast<void>(
      parts_.storage.journal().serve({.action = Action::note_missing, .bytes = missing_}));
}

bool StoredStream::is_noting() const {
  return std::ranges::count(changes_, Action::note_missing, &JournalRequest::action) > 0;
}

void StoredStream::enqueue(Action action) {
  changes_.push_back({.action = action,
                      .id = received_.replication_id,
                      .offset = received_.offset,
                      .generation = generation_,
                      .database = stream_database(received_.database)});
  if (action == Action::reset || action == Action::note_missing) changes_.back().bytes = missing_;
  if (action != Action::append) send();
}

void StoredStream::add(StreamPiece&& piece) {
  const size_t size = piece.bytes.size();
  if (changes_.size() > 1 && changes_.back().action == Action::append &&
      changes_.back().bytes.size() + size <= kJoinedPieceBytesMax) {
    changes_.back().bytes += piece.bytes;
  } else {
    enqueue(Action::append);
    changes_.back().bytes = std::move(piece.bytes);
  }
  received_.offset += size;
  received_.database = piece.database.value_or(received_.database);
  changes_.back().database = stream_database(received_.database);
  send();
}

void StoredStream::hold(uint64_t duration_ns) {
  held_until_ns_ = parts_.runtime.env().clock.monotonic_ns() + duration_ns;
}

void StoredStream::send() {
  Runtime& runtime = parts_.runtime;
  while (!changes_.empty() && !is_sending_ && !retry_.is_set()) {
    JournalRequest& change = changes_.front();
    const bool is_append = change.action == Action::append;
    const bool needs_journal = is_append || change.action == Action::follow;
    if ((needs_journal && !journal_.is_on()) || (is_append && runtime.cluster() == nullptr) ||
        (generation_ == 0 && !can_store_stream(parts_))) {
      complete();
      continue;
    }
    const bool is_held = !has_failed_ && runtime.env().clock.monotonic_ns() < held_until_ns_;
    if (is_held) return retry_.set(kStreamRetryUs);
    if (is_append) change.floor = floor_;
    // A standalone node's journal lacks the unapplied bytes. The new id names them too.
    if (change.action == Action::follow && runtime.cluster() == nullptr &&
        journal_.header.is_following) {
      change.offset = parts_.storage.journal().status().end;
      change.database.reset();
    }
    is_sending_ = true;
    parts_.journal.submit(change, [self = self_.ref()](JournalAnswer&& answer) {
      if (StoredStream* const stream = self.get()) stream->on_answer(std::move(answer));
    });
  }
}

void StoredStream::on_answer(JournalAnswer&& answer) {
  const Action action = changes_.front().action;
  if (answer.outcome == JournalOutcome::mismatch &&
      (action == Action::append || action == Action::follow)) {
    return events_.on_lost("the journal does not end where the stream continues");
  }
  is_sending_ = false;
  // A link that is fenced for good ends as soon as this node has the new map.
  has_failed_ =
      answer.outcome == JournalOutcome::unavailable || answer.outcome == JournalOutcome::fenced;
  if (has_failed_) return retry_.set(kStreamRetryUs);
  journal_ = std::move(answer.status);
  if (action == Action::status && !answer.bytes.empty()) missing_ = std::move(answer.bytes);
  complete();
  send();
  events_.on_progress();
}

void StoredStream::complete() {
  JournalRequest& change = changes_.front();
  if (change.action == Action::follow) id_ = change.id;
  if (change.action == Action::append && !change.bytes.empty()) {
    stored_ += change.bytes.size();
    if (!recent_.empty() &&
        recent_.back().size() + change.bytes.size() <= resp::RequestReader::kReadSize) {
      recent_.back() += change.bytes;
    } else {
      recent_.push_back(std::move(change.bytes));
    }
  }
  changes_.pop_front();
}

std::string_view StoredStream::problem() const {
  return has_failed_ && parts_.runtime.split_gate() == SplitGate::open
             ? "the journal can't be written: check the disks and partition 0"
             : "";
}

// --- reading -------------------------------------------------------------------------------------

void StoredStream::rewind(uint64_t offset) {
  taken_ = offset;
  read_back_.clear();
  recent_.clear();
  recent_from_ = stored_;
}

std::string StoredStream::take() {
  std::string bytes = std::exchange(read_back_, {});
  if (taken_ == recent_from_ && !recent_.empty()) {
    bytes = std::move(recent_.front());
    recent_.pop_front();
    recent_from_ += bytes.size();
  }
  taken_ += bytes.size();
  if (taken_ < recent_from_) read_back();
  return bytes;
}

void StoredStream::read_back() {
  if (std::exchange(is_reading_, true)) return;
  QUORIS_REACHED("server: a holder reads the stored stream");
  parts_.journal.submit(
      {.action = Action::read,
       .id = id_,
       .offset = taken_,
       .bytes_max = std::min<uint64_t>(recent_from_ - taken_, kJoinedPieceBytesMax)},
      [self = self_.ref(), offset = taken_](JournalAnswer&& answer) {
        if (StoredStream* const stream = self.get()) stream->on_read(offset, std::move(answer));
      });
}

void StoredStream::on_read(uint64_t offset, JournalAnswer&& answer) {
  is_reading_ = false;
  if (answer.outcome == JournalOutcome::unavailable) return retry_.set(kStreamRetryUs);
  if (offset == taken_ && taken_ < recent_from_) {
    if (answer.bytes.empty()) return events_.on_lost("the journal has lost a part of the stream");
    read_back_ = answer.bytes.substr(0, recent_from_ - taken_);
  }
  events_.on_progress();
}

}  // namespace quoris::server
