#include "net/paced_removal.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>
#include <uv.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <filesystem>
#include <thread>

#include "base/units.h"
#include "net/file_descriptor.h"
#include "net/files.h"

namespace quoris::net {

namespace {

// A pause is this many times as long as its step, up to the limit.
constexpr uint64_t kPausePerStep = 3;
constexpr uint64_t kRemovalPauseMaxNs = 5 * kNsPerMs;
// On a slow or busy disk the steps grow, so that a removal still frees 256 MiB a second.
constexpr uint64_t kRemovalNsPerByteMax = 4;

// With less free space, writes may be waiting for what a removal frees.
constexpr uint64_t kAmpleVolumeBytes = uint64_t{1} << 30;
// On a stacked or shared file system, a lease misses some readers.
constexpr auto kLocalFileSystems =
    std::to_array<uint32_t>({EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC});

// The kernel grants a write lease only if no other descriptor or mapping of the file exists.
bool is_last_reference(int descriptor) {
  struct stat state = {};
  // Breaking a lease sends SIGIO, which would end the process. SIGURG is ignored.
  return fstat(descriptor, &state) == 0 && state.st_nlink == 0 &&
         fcntl(descriptor, F_SETSIG, SIGURG) == 0 && fcntl(descriptor, F_SETLEASE, F_WRLCK) == 0 &&
         fcntl(descriptor, F_SETLEASE, F_UNLCK) == 0;
}

}  // namespace

void PacedRemoval::note_log_job() {
  log_in_use_until_ns_.store(uv_hrtime() + kNsPerSecond, std::memory_order_relaxed);
}

bool PacedRemoval::is_log_in_use() const {
  return uv_hrtime() < log_in_use_until_ns_.load(std::memory_order_relaxed);
}

bool PacedRemoval::suits_volume_of(const std::string& path) {
  struct statfs volume = {};
  return statfs(path.c_str(), &volume) == 0 &&
         std::ranges::contains(kLocalFileSystems, static_cast<uint32_t>(volume.f_type)) &&
         volume.f_bavail * static_cast<uint64_t>(volume.f_bsize) >= kAmpleVolumeBytes;
}

Status PacedRemoval::remove(const std::string& path) {
  struct stat state = {};
  if (!is_log_in_use() || lstat(path.c_str(), &state) != 0 || state.st_size <= kStepBytes ||
      !suits_volume_of(path)) {
    return remove_file(path);
  }
  const std::unique_lock turn(pacing_, std::try_to_lock);
  if (!turn) return remove_file(path);
  const FileDescriptor file(::open(path.c_str(), O_WRONLY | O_NOFOLLOW | O_CLOEXEC));
  if (Status removed = remove_file(path); !removed) return removed;
  // Without the directory's sync, a power cut could bring the name back with a shorter file.
  if (file && sync_directory(std::filesystem::path(path).parent_path()) &&
      is_last_reference(file.get())) {
    truncate_in_steps(file.get(), state.st_size);
  }
  return ok();
}

// Closing the descriptor frees whatever is left.
void PacedRemoval::truncate_in_steps(int descriptor, int64_t size) const {
  for (int64_t step = kStepBytes; size > step && is_log_in_use();) {
    const uint64_t began_ns = uv_hrtime();
    size = (size - step) / kStepBytes * kStepBytes;
    if (ftruncate(descriptor, size) != 0) return;
    const uint64_t pause_ns =
        std::min(kPausePerStep * (uv_hrtime() - began_ns), kRemovalPauseMaxNs);
    std::this_thread::sleep_for(std::chrono::nanoseconds(pause_ns));
    step =
        std::max(kStepBytes, static_cast<int64_t>((uv_hrtime() - began_ns) / kRemovalNsPerByteMax));
  }
}

}  // namespace quoris::net
