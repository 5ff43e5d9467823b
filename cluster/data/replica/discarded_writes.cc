#include "cluster/data/replica/discarded_writes.h"

#include <fmt/format.h>

#include <utility>
#include <vector>

#include "base/planted.h"

namespace quoris::data {

namespace {

constexpr std::string_view kDiscardedSuffix = ".aof";

// A file is closed after this time without another outvoted replica.
constexpr uint64_t kDiscardedFileIdleUs = 60'000'000;

constexpr uint64_t kDiscardedWarningIntervalUs = 60'000'000;

}  // namespace

bool is_discarded_file(std::string_view name) {
  return name.starts_with(kDiscardedPrefix) && name.ends_with(kDiscardedSuffix);
}

bool DiscardedWrites::is_enabled() const {
  return parts_.disk != nullptr && parts_.journal.has_log() &&
         !QUORIS_PLANTED("restore: an outvoted replica keeps nothing");
}

Status DiscardedWrites::append(Part& part, std::span<const std::string_view> pieces,
                               uint64_t spare_bytes) {
  // An operator may have moved the file away to make room.
  if (file_ != nullptr && sync_ == nullptr && parts_.disk->is_lost(staging_.path_of(name_), 0)) {
    file_.reset();
    size_ = synced_ = 0;
    ++generation_;
  }
  if (part.file != nullptr && part.generation != generation_) return sync(part).value();
  uint64_t bytes = 0;
  for (const std::string_view piece : pieces) bytes += piece.size();
  const Result<uint64_t> free_bytes = parts_.disk->free_bytes(parts_.directory);
  if (free_bytes && *free_bytes < size_ + 2 * bytes + spare_bytes) {
    return Error{Errc::no_space, "the disk has too little free space"};
  }
  if (file_ == nullptr) {
    if (Status begun = begin_file(); !begun) return begun;
  }
  written_us_ = parts_.now_us();
  if (Status written = file_->write_at(size_, pieces); !written) {
    static_cast<void>(file_->truncate(size_));  // at worst the last command stays torn
    return written;
  }
  size_ += bytes;
  part = {.file = file_, .end = size_, .generation = generation_};
  return ok();
}

std::optional<Status> DiscardedWrites::sync(const Part& part) {
  finish_sync();
  if (part.file == nullptr) return ok();
  if (part.generation != generation_) {
    return Status(Error{Errc::io, "an fsync has failed, or the file was removed"});
  }
  if (part.end <= synced_) return ok();
  if (sync_ == nullptr) {
    syncing_ = size_;
    sync_ = std::make_shared<std::optional<Status>>();
    staging_.sync(file_, sync_);
  }
  if (QUORIS_PLANTED("restore: a discard does not wait for its file")) return ok();
  return std::nullopt;
}

void DiscardedWrites::finish_sync() {
  if (sync_ == nullptr || !sync_->has_value()) return;
  if (std::exchange(sync_, nullptr)->value()) {
    synced_ = syncing_;
    return;
  }
  ++generation_;
  size_ = synced_;
  static_cast<void>(file_->truncate(size_));
}

void DiscardedWrites::note_failure(PartitionIndex partition, const Error& error) {
  if (parts_.now_us() < next_warning_us_) return;
  next_warning_us_ = parts_.now_us() + kDiscardedWarningIntervalUs;
  parts_.log(fmt::format(
      "Partition {}: cannot save all the writes that this replica discards because the primary "
      "lacks them: {}. None of them is known to be committed, so the resync continues, and "
      "{}*{} is incomplete. Check the disk and its free space",
      raw(partition), error.message, kDiscardedPrefix, kDiscardedSuffix));
}

// Keeps the newest files, as far as they take less than the disk has free.
Status DiscardedWrites::remove_old_files() {
  Result<std::vector<std::string>> names = parts_.disk->list(parts_.directory);
  if (!names) return names.error();
  const Result<uint64_t> free_bytes = parts_.disk->free_bytes(parts_.directory);
  size_t files = 0;
  uint64_t bytes = 0;
  for (auto name = names->rbegin(); name != names->rend(); ++name) {
    if (!is_discarded_file(*name)) continue;
    const std::string path = staging_.path_of(*name);
    if (const auto file = parts_.disk->open(path, Disk::Open::read)) {
      if (const Result<uint64_t> size = (*file)->size()) bytes += *size;
    }
    const bool fits = files == 0 || !free_bytes || bytes <= *free_bytes;
    if (++files < kDiscardedFilesMax && fits) continue;
    if (Status removed = parts_.disk->remove(path); !removed) return removed;
  }
  return ok();
}

Status DiscardedWrites::begin_file() {
  if (Status removed = remove_old_files(); !removed) return removed;
  name_ = fmt::format("{}{:013}{}", kDiscardedPrefix, parts_.now_ms(), kDiscardedSuffix);
  Result<std::unique_ptr<File>> file =
      parts_.disk->open(staging_.path_of(name_), Disk::Open::create);
  if (!file) return file.error();
  file_ = std::move(file).value();
  if (parts_.topics != nullptr) {
    parts_.topics->write(LogLevel::notice,
                         "this node discards writes that the present primary lacks, as is usual "
                         "after a crash. It keeps their values in {}",
                         name_);
  }
  return ok();
}

void DiscardedWrites::tick() {
  finish_sync();
  const bool is_unused = file_ != nullptr && sync_ == nullptr && file_.use_count() == 1;
  if (!is_unused || parts_.now_us() <= written_us_ + kDiscardedFileIdleUs) return;
  file_.reset();
  size_ = synced_ = 0;
}

}  // namespace quoris::data
