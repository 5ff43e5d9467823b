#include "cluster/data/staging/installation.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/fault_point.h"
#include "base/field_codec.h"
#include "base/planted.h"

namespace quoris::data {

namespace {

constexpr uint64_t kPromise = 0;

// The elements of removed collections that one step frees.
constexpr size_t kInstallationFreeStep = 8'000;

// A committed file is the replica's only copy, so I/O errors are retried for this long.
constexpr uint64_t kInstallationReadRetryUs = 10'000'000;

}  // namespace

Installation::Installation(ReplicaStore& replica_store, StagingArea& area, PartitionIndex index,
                           ReplicaState target, std::unique_ptr<StagedBatches> batches,
                           std::unique_ptr<DiscardSaver> saver)
    : replica_store_(replica_store),
      area_(area),
      index_(index),
      promise_({.target = std::move(target)}),
      batches_(std::move(batches)),
      saver_(std::move(saver)),
      uses_file_(batches_ != nullptr && !batches_->fits_in_memory()),
      old_memory_(replica_store.memory(index)) {
  area.attach(note_memory_);
}

bool Installation::is_queued() const {
  return uses_file_ && !is_promised_ && writer_ == nullptr &&
         area_.take_write_permit() == nullptr &&
         !QUORIS_PLANTED("data: queued installations take a step in every turn");
}

Installation::State Installation::step(ReplicaState& state, int64_t now_ms) {
  if (!area_.has_log_room()) return State::waiting;
  file_only_bytes_.reset();
  applied_bytes_ = 0;
  if (saver_ != nullptr) return save_discarded();
  replica_store_.begin();
  State progress = State::going_on;
  if (is_promised_) {
    progress = install(state, now_ms);
  } else {
    progress = uses_file_ ? write_file(state, now_ms) : write_note(state, now_ms);
  }
  if (progress == State::through || progress == State::failed) drop_batches();
  // The state record keeps recovery from counting the batch as a change.
  if (is_promised_ && !area_.parts().outbox.open_batch().empty()) {
    replica_store_.keep(index_, state, now_ms);
  }
  replica_store_.end();
  return progress;
}

Installation::State Installation::fail(const Error& error) {
  area_.note_failure(index_, error);
  return State::failed;
}

// --- before the commit ---------------------------------------------------------------------------

Installation::State Installation::save_discarded() {
  const Result<DiscardSaver::Step> done = saver_->step(*batches_);
  if (!done) return fail(done.error());
  if (done->state == DiscardSaver::Step::State::waiting) return State::waiting;
  if (done->state == DiscardSaver::Step::State::through) saver_.reset();
  area_.note_progress();
  file_only_bytes_ = done->bytes;
  return State::going_on;
}

Installation::State Installation::write_note(ReplicaState& state, int64_t now_ms) {
  const Result<StagedBatch> batch = batches_->pop();
  if (!batch) return fail(batch.error());
  if (!replica_store_.keep_note(index_, promise_.end + 1, batch->bytes, now_ms)) {
    return State::failed;
  }
  ++promise_.end;
  note_kinds_.push_back(batch->kind);
  note_memory_ += batch->bytes.size();
  area_.note_logged(batch->bytes.size());
  return batches_->empty() ? commit(state, now_ms) : State::going_on;
}

Installation::State Installation::write_file(ReplicaState& state, int64_t now_ms) {
  if (writer_ == nullptr) {
    std::shared_ptr<void> permit = area_.take_write_permit();
    if (permit == nullptr) return State::waiting;
    writer_ = std::make_unique<InstallationWriter>(area_, std::move(permit));
  }
  area_.note_progress();
  if (!batches_->empty()) {
    const Result<StagedBatch> batch = batches_->pop();
    if (!batch) return fail(batch.error());
    file_only_bytes_ = batch->bytes.size();
    const Status appended = writer_->append(*batch);
    return appended ? State::going_on : fail(appended.error());
  }
  const std::optional<Status> synced = writer_->sync();
  if (!synced) return State::waiting;
  if (!*synced) return fail(synced->error());
  QUORIS_REACHED("data: a resync is installed from a file");
  promise_.file = writer_->name();
  promise_.end = writer_->size();
  writer_.reset();
  return commit(state, now_ms);
}

Installation::State Installation::commit(ReplicaState& state, int64_t now_ms) {
  keep_promise(now_ms);
  state.lose(Completeness::partial, state.position);
  is_promised_ = true;
  batches_.reset();
  return State::going_on;
}

void Installation::keep_promise(int64_t now_ms) {
  const std::string note =
      uses_file_ ? encode_fields(FilePromise{promise_}) : encode_fields(promise_);
  const bool is_kept = replica_store_.keep_note(index_, kPromise, note, now_ms);
  QUORIS_ASSERT(is_kept);
}

// --- after the commit ----------------------------------------------------------------------------

Installation::State Installation::install(ReplicaState& state, int64_t now_ms) {
  if (area_.parts().store.free_some(kInstallationFreeStep) >= kInstallationFreeStep) {
    return State::going_on;
  }
  const bool has_grown = replica_store_.memory(index_) > old_memory_ + area_.limit();
  const bool removes_early = has_removals() && (has_grown || area_.is_node_full());
  if (!removes_early && area_.awaits_memory()) {
    QUORIS_REACHED("data: an installation waits for memory");
    return State::waiting;
  }
  const Result<InstallationRecord> record =
      read(removes_early ? removed_ : promise_.next, removes_early);
  if (!record) return on_read_error(record.error());
  unreadable_since_us_.reset();
  const auto& [kind, bytes] = record->batch;
  const bool is_applied = kind == StagedKind::removals && record->next <= removed_;
  removed_ = std::max(removed_, record->next);
  if (removes_early) area_.note_progress();
  if (removes_early && bytes.empty()) {
    file_only_bytes_ = 0;
    return State::going_on;
  }
  if (!is_applied && !replica_store_.apply(index_, bytes)) return State::failed;
  area_.note_logged(bytes.size());
  applied_bytes_ = static_cast<uint32_t>(std::min<size_t>(bytes.size(), UINT32_MAX));
  if (!removes_early || QUORIS_PLANTED("data: an installation drops writes to remove keys early")) {
    promise_.next = record->next;
  }
  // Every slice deletes a note. Tombstones recognises a slice by that.
  if (uses_file_ || removes_early) {
    replica_store_.drop_note(index_, kPromise);
    keep_promise(now_ms);
  } else {
    replica_store_.drop_note(index_, promise_.next);
    note_memory_ -= std::min(note_memory_.value(), bytes.size());
  }
  if (promise_.next < promise_.end) return State::going_on;
  state = promise_.target;
  return State::through;
}

Result<InstallationRecord> Installation::read(uint64_t position, bool removals_only) {
  if (uses_file_) {
    return read_installation_record(*area_.parts().disk, area_.path_of(promise_.file), position,
                                    removals_only);
  }
  InstallationRecord record{.batch = {}, .next = position + 1};
  if (position < note_kinds_.size()) record.batch.kind = note_kinds_[position];
  if (removals_only && record.batch.kind != StagedKind::removals) return record;
  std::optional<std::string> note = replica_store_.note(index_, position + 1);
  if (!note) return Error{Errc::corrupt, "a staged batch is missing from the log"};
  record.batch.bytes = std::move(*note);
  return record;
}

Installation::State Installation::on_read_error(const Error& error) {
  const uint64_t now_us = area_.parts().now_us();
  if (!unreadable_since_us_) unreadable_since_us_ = now_us;
  const bool retries =
      error.code == Errc::io && now_us < *unreadable_since_us_ + kInstallationReadRetryUs;
  return retries ? State::waiting : fail(error);
}

void Installation::promise(const ReplicaState& target, int64_t now_ms) {
  promise_.target = target;
  replica_store_.begin();
  keep_promise(now_ms);
  replica_store_.end();
}

// --- the end, and restarts -----------------------------------------------------------------------

void Installation::drop_batches() {
  if (is_promised_) replica_store_.drop_note(index_, kPromise);
  if (!uses_file_) {
    while (promise_.next < promise_.end) replica_store_.drop_note(index_, ++promise_.next);
  } else if (is_promised_) {
    area_.retire(promise_.file);
  } else if (writer_ != nullptr) {
    area_.remove(std::exchange(writer_, nullptr)->name());
  }
}

void Installation::abandon() {
  replica_store_.begin();
  drop_batches();
  replica_store_.end();
}

std::unique_ptr<Installation> Installation::find(ReplicaStore& replica_store, StagingArea& area,
                                                 PartitionIndex index) {
  const std::optional<std::string> note = replica_store.note(index, kPromise);
  std::optional<Promise> stored = note ? decode_fields<Promise>(*note) : std::nullopt;
  if (note && !stored && area.parts().disk != nullptr) stored = decode_fields<FilePromise>(*note);
  auto found = std::make_unique<Installation>(replica_store, area, index, ReplicaState(), nullptr);
  found->is_promised_ = note.has_value();
  Promise& promise = found->promise_;
  if (stored && is_valid(stored->target) && stored->file.find('/') == std::string::npos) {
    promise = *stored;
    found->uses_file_ = !promise.file.empty();
    while (!found->uses_file_ && promise.next < promise.end &&
           !replica_store.note(index, promise.next + 1)) {
      ++promise.next;
    }
    found->removed_ = promise.next;
    return found;
  }
  while (replica_store.note(index, promise.end + 1)) ++promise.end;
  if (note || promise.end > 0) found->abandon();
  return nullptr;
}

}  // namespace quoris::data
