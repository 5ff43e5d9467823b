#include "cluster/data/staging/staging_area.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/member/contract/timing.h"
#include "persistence/paths.h"
#include "persistence/spill_file.h"

namespace quoris::data {

namespace {

constexpr std::string_view kTinyStagingPoint = "data: resyncs are staged on disk";
constexpr std::string_view kInstallationPrefix = "resync-";
constexpr std::string_view kInstallationSuffix = ".qstg";

// Partitions read a spill file in turns, so a large block would mostly be read in vain.
constexpr size_t kStagingBlockBytes = size_t{16} << 10;

// A spill file is closed at this size, or at a quarter of all spilled bytes. Smaller files give
// disk space back sooner, but take more descriptors.
constexpr uint64_t kStagingFileBytesMin = uint64_t{8} << 20;

// More writers would occupy the threads that the log needs for its own fsyncs.
constexpr int kInstallationWritersMax = 2;

constexpr uint64_t kStagingWarningIntervalUs = 60'000'000;

}  // namespace

StagingArea::StagingArea(const ReplicatorParts& parts)
    : parts_(parts), progress_us_(parts.now_us()) {}

// --- received data -------------------------------------------------------------------------------

size_t StagingArea::limit() const {
  return QUORIS_LIMIT(kTinyStagingPoint, parts_.staging_bytes_max, size_t{200});
}

size_t StagingArea::memory() const {
  size_t bytes = *memory_;
  for (const auto& weak : spill_files_) {
    if (const auto file = weak.lock()) bytes += file->memory();
  }
  return bytes;
}

// Half of the limit is left for the batches that are still being filled.
bool StagingArea::fits(size_t bytes) const {
  return parts_.disk == nullptr || *memory_ + bytes <= limit() / 2;
}

Result<StagingArea::Extent> StagingArea::spill(std::string_view bytes) {
  QUORIS_REACHED("data: a resync spills to disk");
  std::shared_ptr<persistence::SpillFile> file = open_spill_file_.lock();
  if (file == nullptr || file->size() >= spill_file_bytes_max_) {
    std::erase_if(spill_files_, [](const auto& weak) { return weak.expired(); });
    uint64_t spilled = 0;
    for (const auto& weak : spill_files_) spilled += weak.lock()->size();
    spill_file_bytes_max_ = std::max(kStagingFileBytesMin, spilled / 4);
    file = std::make_shared<persistence::SpillFile>(
        *parts_.disk, parts_.directory,
        QUORIS_LIMIT(kTinyStagingPoint, kStagingBlockBytes, size_t{512}));
    open_spill_file_ = spill_files_.emplace_back(file);
  }
  const uint64_t offset = file->size();
  if (const Status appended = file->append(bytes); !appended) {
    open_spill_file_.reset();
    return appended.error();
  }
  return Extent{.file = std::move(file), .offset = offset, .size = bytes.size()};
}

void StagingArea::note_failure(PartitionIndex partition, const Error& error) {
  QUORIS_REACHED("data: the disk fails a resync");
  failed_us_ = parts_.now_us();
  if (*failed_us_ < next_warning_us_) return;
  next_warning_us_ = *failed_us_ + kStagingWarningIntervalUs;
  parts_.log(fmt::format(
      "Partition {}: cannot stage a resync on disk: {}. The replica stays out of sync, and "
      "the resync is retried. Check the disk; it needs room for twice the data that differs",
      raw(partition), error.message));
}

// --- the log -------------------------------------------------------------------------------------

size_t StagingArea::log_window() const {
  constexpr size_t kBatchesMin = 8;
  return std::max(limit(), kBatchesMin * parts_.resyncs.bytes_at_once);
}

bool StagingArea::has_log_room() const {
  return unsynced_bytes_ < log_window() && parts_.journal.room() > 0;
}

void StagingArea::end_turn() {
  if (!log_sync_) {
    if (retired_.empty() && (unsynced_bytes_ == 0 || unsynced_bytes_ < log_window() / 2)) return;
    log_sync_ = LogSync{.log_end = parts_.journal.appended(),
                        .bytes = unsynced_bytes_,
                        .retired = std::exchange(retired_, {})};
    parts_.journal.request_sync();
  }
  if (parts_.journal.synced() < log_sync_->log_end) return;
  unsynced_bytes_ -= log_sync_->bytes;
  for (const std::string& name : log_sync_->retired) remove(name);
  log_sync_.reset();
  wants_turn_ = true;
}

// --- the memory of the keys ----------------------------------------------------------------------

// The wait ends if the other resyncs stall, or lack the disk space that the waiting ones hold.
bool StagingArea::awaits_memory() const {
  if (!is_node_full() || !may_shrink_) return false;
  if (QUORIS_PLANTED("data: an installation on a full node does not wait")) return false;
  const auto is_recent = [this](uint64_t at_us) {
    return parts_.now_us() < at_us + member::timing().resync_sender_timeout_us;
  };
  return is_recent(progress_us_) && !(failed_us_ && is_recent(*failed_us_));
}

// --- installation files --------------------------------------------------------------------------

std::shared_ptr<void> StagingArea::take_write_permit() {
  return write_permit_.use_count() > kInstallationWritersMax ? nullptr : write_permit_;
}

std::string StagingArea::next_file_name() {
  return fmt::format("{}{}-{}{}", kInstallationPrefix, raw(parts_.boot), ++files_,
                     kInstallationSuffix);
}

std::string StagingArea::path_of(std::string_view name) const {
  return persistence::join(parts_.directory, name);
}

void StagingArea::sync(std::shared_ptr<File> file, std::shared_ptr<std::optional<Status>> result) {
  parts_.disk->submit(
      [file = std::move(file), &disk = *parts_.disk, directory = parts_.directory] {
        if (QUORIS_PLANTED("data: an installation file is not fsynced")) return ok();
        const Status synced = file->sync();
        return synced ? disk.sync_directory(directory) : synced;
      },
      [self = self_.ref(), result = std::move(result)](Status status) {
        *result = std::move(status);
        if (StagingArea* const area = self.get()) area->wants_turn_ = true;
      });
}

// After a failure, the next start removes the file.
void StagingArea::remove(std::string_view name) {
  parts_.disk->submit([&disk = *parts_.disk, path = path_of(name)] { return disk.remove(path); },
                      [](const Status&) {});
}

void StagingArea::retire_all_except(const std::set<std::string>& needed) {
  if (parts_.disk == nullptr) return;
  const Result<std::vector<std::string>> names = parts_.disk->list(parts_.directory);
  if (!names) return;
  for (const std::string& name : *names) {
    const bool is_ours =
        name.starts_with(kInstallationPrefix) && name.ends_with(kInstallationSuffix);
    if (is_ours && !needed.contains(name)) retire(name);
  }
}

}  // namespace quoris::data
