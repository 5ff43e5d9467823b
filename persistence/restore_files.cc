#include "persistence/restore_files.h"

#include <string>
#include <vector>

#include "persistence/retained_files.h"

namespace quoris::persistence {

bool has_room_to_start(Disk& disk, const std::string& directory, uint64_t bytes) {
  constexpr uint64_t kSmallFilesBytes = uint64_t{1} << 20;
  const Result<uint64_t> available = disk.free_bytes(directory);
  return !available || *available >= bytes + kSmallFilesBytes;
}

void remove_retained_files(Disk& disk, const Manifest& manifest, LogFiles& files) {
  std::vector<std::string> snapshots;
  for (const RestorePoint& point : manifest.restore_points) {
    if (point.snapshot.name.empty() || is_current(point, manifest)) continue;
    snapshots.push_back(point.snapshot.name);
  }
  std::vector<LogRange> segments = files.ranges();
  segments.resize(files.count_before(manifest.log_begin));
  if (snapshots.empty() && segments.empty()) return;
  static_cast<void>(remove_files(disk, files.directory, snapshots, segments));
  files.chain.erase(files.chain.begin(), files.chain.begin() + std::ssize(segments));
}

}  // namespace quoris::persistence
