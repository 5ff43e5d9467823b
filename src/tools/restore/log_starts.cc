#include "tools/restore/log_starts.h"

#include <algorithm>
#include <utility>

#include "persistence/log_reader.h"
#include "persistence/paths.h"
#include "persistence/retained_files.h"
#include "persistence/snapshot_reader.h"
#include "persistence/time_marks.h"
#include "tools/restore/moment.h"

namespace quoris::tools::restore {

namespace {

using persistence::LogPosition;
using persistence::RestorePoint;

std::optional<int64_t> first_write_ms(Disk& disk, const persistence::LogFiles& files,
                                      LogPosition from) {
  std::optional<int64_t> time_ms;
  persistence::LogScan scan(disk, files, {.from = from}, [&](const persistence::LogChunk& chunk) {
    const auto first = std::ranges::find_if_not(chunk.mutations, persistence::is_log_mark);
    if (!time_ms && first != chunk.mutations.end()) time_ms = store::version_ms(first->version);
    return ok();
  });
  Result<bool> through = false;
  while (through && !*through && !time_ms) through = scan.step();
  return time_ms;
}

// Releases before 0.3.0 record no restore points. The time of a snapshot comes from its file.
std::vector<RestorePoint> implied_points(Disk& disk, const persistence::Manifest& manifest,
                                         const persistence::LogFiles& files) {
  std::vector<RestorePoint> points;
  const LogPosition begin = manifest.log_begin;
  if (begin == LogPosition{0} && !manifest.needs_snapshot) {
    if (const std::optional<int64_t> time_ms = first_write_ms(disk, files, begin)) {
      points.push_back({.snapshot = {.name = {}, .begin = begin}, .time_ms = *time_ms});
    }
  }
  for (size_t i = manifest.snapshots.size(); i-- > 0;) {
    points.push_back({.snapshot = manifest.snapshots[i]});
  }
  return points;
}

}  // namespace

Result<std::vector<LogStart>> find_log_starts(Disk& disk, const std::string& directory) {
  Result<persistence::Manifest> manifest = persistence::read_manifest(disk, directory);
  if (!manifest) return manifest.error();
  std::vector<LogStart> starts;
  if (manifest->log_end) return starts;
  const Result<persistence::LogFiles> files = persistence::find_log_files(disk, directory);
  if (!files) return files.error();
  if (manifest->restore_points.empty()) {
    manifest->restore_points = implied_points(disk, *manifest, *files);
  }
  const std::vector<persistence::LogRange> segments = files->ranges();
  for (const RestorePoint& point : manifest->restore_points) {
    LogStart start{.point = point};
    const LogPosition end = persistence::continuous_end(segments, point.snapshot.begin);
    if (end < manifest->log_begin) {
      if (end <= point.snapshot.begin || end < point.snapshot.end) continue;
      start.log_end = end;
    }
    if (!point.snapshot.name.empty()) {
      const auto snapshot = persistence::SnapshotReader::open(
          disk, persistence::join(directory, point.snapshot.name));
      if (!snapshot) continue;
      start.version = (*snapshot)->head().version;
      if (point.time_ms == 0) start.point.time_ms = (*snapshot)->head().wall_ms;
    }
    starts.push_back(std::move(start));
  }
  std::ranges::stable_sort(starts, std::ranges::greater(), [](const LogStart& start) {
    return start.log_end.value_or(LogPosition{UINT64_MAX});
  });
  return starts;
}

std::vector<std::string> describe_log_starts(Disk& disk, const std::string& directory) {
  std::vector<std::string> lines;
  const Result<std::vector<LogStart>> starts = find_log_starts(disk, directory);
  if (!starts) return lines;  // the check reports the reason
  for (const LogStart& start : *starts) {
    if (!start.log_end && lines.empty()) {
      lines.push_back("earliest restorable time: " + format_time(start.point.time_ms));
    } else if (start.log_end && start.point.flush_ms != 0 &&
               start.point.flush_end <= *start.log_end) {
      lines.push_back("also restorable: from " + format_time(start.point.time_ms) +
                      " to the flush at " + format_time(start.point.flush_ms));
    }
  }
  return lines;
}

}  // namespace quoris::tools::restore
