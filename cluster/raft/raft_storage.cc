#include "cluster/raft/raft_storage.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "base/assert.h"
#include "cluster/raft/raft_files.h"
#include "persistence/paths.h"
#include "persistence/record_file.h"

namespace quoris::raft {

struct RaftStorage::LogFile {
  std::unique_ptr<File> file;
  uint64_t end = 0;
};

// Batches that become durable together.
struct RaftStorage::Job {
  std::vector<Persist> batches;
  std::string directory;
  std::shared_ptr<LogFile> log;
  bool is_retry = false;

  [[nodiscard]] Status run(Disk& disk) const {
    if (Status written = write_hard_state_of(disk); !written) return written;
    if (Status written = write_snapshot(disk); !written) return written;
    return write_log(disk);
  }

 private:
  [[nodiscard]] static bool has_base(const Persist& batch) { return batch.base.has_value(); }

  [[nodiscard]] Status write_hard_state_of(Disk& disk) const {
    for (auto batch = batches.rbegin(); batch != batches.rend(); ++batch) {
      if (batch->hard_state) return write_hard_state(disk, directory, *batch->hard_state);
    }
    return ok();
  }

  [[nodiscard]] Status write_snapshot(Disk& disk) const {
    for (auto batch = batches.rbegin(); batch != batches.rend(); ++batch) {
      if (batch->snapshot == nullptr) continue;
      const auto file =
          replace_file(disk, directory, kSnapshotName, encode_snapshot(*batch->snapshot));
      return file ? ok() : Status(file.error());
    }
    return ok();
  }

  [[nodiscard]] Status write_log(Disk& disk) const {
    if (std::ranges::any_of(batches, has_base)) return restart(disk, log_from_last_base());
    std::string bytes;
    for (const Persist& batch : batches) append_frames(bytes, log->end, batch.entries);
    if (bytes.empty()) return ok();
    if (log->end + bytes.size() > kFileBytesMax) return too_long();
    if (is_retry) return rewrite(disk, bytes);
    const std::string_view piece = bytes;
    if (Status written = log->file->write_at(log->end, {&piece, 1}); !written) return written;
    if (Status synced = log->file->sync(); !synced) return synced;
    log->end += bytes.size();
    return ok();
  }

  // What was durable, and `bytes` behind it, in a new file.
  [[nodiscard]] Status rewrite(Disk& disk, const std::string& bytes) const {
    Result<std::string> kept = read_file(disk, directory + "/" + std::string(kLogName));
    if (!kept) return kept.error();
    if (kept->size() < log->end)
      return Error{Errc::corrupt, "the Raft log file was truncated while in use"};
    kept->resize(log->end);
    return restart(disk, *kept + bytes);
  }

  // A log that is begun anew takes the place of all that earlier batches wanted to add.
  [[nodiscard]] std::string log_from_last_base() const {
    const auto last = std::find_if(batches.rbegin(), batches.rend(), has_base);
    std::vector<LogEntry> entries = last->entries;
    for (auto batch = last.base(); batch != batches.end(); ++batch) {
      if (batch->entries.empty()) continue;
      entries.resize(raw(batch->entries.front().index) - raw(last->base->index) - 1);
      entries.insert(entries.end(), batch->entries.begin(), batch->entries.end());
    }
    return encode_log(*last->base, entries);
  }

  [[nodiscard]] static Error too_long() {
    return {Errc::limit_exceeded, "the Raft log is too long: it has not been compacted"};
  }

  [[nodiscard]] Status restart(Disk& disk, const std::string& bytes) const {
    if (bytes.size() > kFileBytesMax) return too_long();
    auto file = replace_file(disk, directory, kLogName, bytes);
    if (!file) return file.error();
    log->file = std::move(file).value();
    log->end = bytes.size();
    return ok();
  }
};

RaftStorage::RaftStorage(Disk& disk, StorageOwner& owner, std::string directory)
    : disk_(disk),
      owner_(owner),
      directory_(std::move(directory)),
      log_(std::make_shared<LogFile>()) {}

Result<RaftStorage::Opened> RaftStorage::open(Disk& disk, StorageOwner& owner,
                                              std::string directory) {
  Opened opened;
  // What the last life has renamed and not synced counts, too.
  if (const Status named = disk.sync_directory(directory); !named) return named.error();
  Result<std::optional<StoredState>> state = read_state(disk, directory, opened.torn_bytes);
  if (!state) return state.error();
  const bool is_new = !state->has_value();
  if (!is_new) opened.state = **std::move(state);
  opened.state.is_first_life = is_new;
  // Entries may be in the file, and yet not durable.
  const std::string bytes = encode_log(opened.state.base, opened.state.entries);
  auto file = replace_file(disk, directory, kLogName, bytes);
  if (!file) return file.error();
  if (is_new) {
    const Status begun = write_hard_state(disk, directory, {});
    if (!begun) return begun.error();
  }
  opened.storage.reset(new RaftStorage(disk, owner, std::move(directory)));
  opened.storage->log_->file = std::move(file).value();
  opened.storage->log_->end = opened.storage->log_bytes_ = bytes.size();
  opened.storage->has_snapshot_ = opened.state.snapshot != nullptr;
  opened.storage->durable_commit_ = opened.state.hard_state.commit;
  return opened;
}

Result<StoredState> RaftStorage::found(SnapshotPtr snapshot) {
  QUORIS_ASSERT(is_idle());
  StoredState state;
  state.hard_state.term = snapshot->term;
  state.base = {.index = snapshot->index, .term = snapshot->term};
  state.is_first_life = true;
  Persist batch;
  batch.hard_state = state.hard_state;
  batch.snapshot = snapshot;
  batch.base = state.base;
  const Job job{.batches = {std::move(batch)}, .directory = directory_, .log = log_};
  if (const Status written = job.run(disk_); !written) return written.error();
  log_bytes_ = log_->end;
  has_snapshot_ = true;
  state.snapshot = std::move(snapshot);
  return state;
}

std::string_view RaftStorage::find_lost_file() const {
  if (new_logs_ > 0) return {};
  const auto is_lost = [this](std::string_view name, uint64_t size_min) {
    return disk_.is_lost(persistence::join(directory_, name), size_min);
  };
  if (is_lost(kLogName, log_bytes_)) return kLogName;
  if (is_lost(kStateName, 1)) return kStateName;
  return has_snapshot_ && is_lost(kSnapshotName, 1) ? kSnapshotName : std::string_view();
}

std::vector<persistence::StoredFile> RaftStorage::stored_files() const {
  std::vector<persistence::StoredFile> files;
  files.push_back({.name = std::string(kStateName), .check = &persistence::is_intact_record});
  const auto is_snapshot = [](std::string_view bytes) {
    return decode_snapshot(bytes, {}).has_value();
  };
  if (has_snapshot_) files.push_back({.name = std::string(kSnapshotName), .check = is_snapshot});
  // Otherwise the log's file may already be a new one, with another size.
  if (new_logs_ > 0 || has_failed_) return files;
  const auto is_log = [](std::string_view bytes) {
    const std::string path;
    const Result<LogContent> log = decode_log(bytes, path);
    return log && log->torn_bytes == 0;
  };
  files.push_back({.name = std::string(kLogName), .check = is_log, .size = log_bytes_});
  return files;
}

void RaftStorage::persist(Persist batch) {
  if (batch.base) ++new_logs_;
  waiting_.push_back(std::move(batch));
  pump();
}

void RaftStorage::pump() {
  if (!is_in_flight_ && !has_failed_ && !waiting_.empty()) begin_job();
}

void RaftStorage::retry() {
  if (!is_in_flight_ && has_failed_) begin_job();
}

void RaftStorage::begin_job() {
  QUORIS_ASSERT(!waiting_.empty());
  is_in_flight_ = true;
  auto job = std::make_shared<Job>(Job{.batches = std::exchange(waiting_, {}),
                                       .directory = directory_,
                                       .log = log_,
                                       .is_retry = has_failed_});
  disk_.submit([job, &disk = disk_] { return job->run(disk); },
               [job, self = self_.ref()](const Status& status) {
                 if (RaftStorage* const storage = self.get()) storage->on_done(job, status);
               });
}

void RaftStorage::on_done(const std::shared_ptr<Job>& job, const Status& status) {
  is_in_flight_ = false;
  if (!status) {
    waiting_.insert(waiting_.begin(), std::make_move_iterator(job->batches.begin()),
                    std::make_move_iterator(job->batches.end()));
    if (!std::exchange(has_failed_, true)) owner_.on_storage_failed(status.error());
    return;
  }
  for (const Persist& batch : job->batches) {
    if (batch.base) --new_logs_;
    if (batch.hard_state) durable_commit_ = batch.hard_state->commit;
    if (batch.snapshot != nullptr) has_snapshot_ = true;
  }
  const uint64_t sequence = job->batches.back().sequence;
  log_bytes_ = log_->end;
  if (has_failed_ && !waiting_.empty()) {
    // What came meanwhile, before the disk counts as well.
    begin_job();
  } else if (std::exchange(has_failed_, false)) {
    owner_.on_storage_recovered();
  }
  pump();
  owner_.on_persisted(sequence);
}

}  // namespace quoris::raft
