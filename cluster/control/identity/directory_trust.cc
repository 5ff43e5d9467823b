#include "cluster/control/identity/directory_trust.h"

#include <fmt/format.h>

#include "base/planted.h"
#include "cluster/control/bootstrap/backup_marker.h"
#include "cluster/control/bootstrap/departure_marker.h"
#include "cluster/raft/raft_files.h"
#include "persistence/end_mark.h"
#include "persistence/paths.h"

namespace quoris::control {

namespace {

constexpr std::array kQuarantineMarkers = {
    std::pair(StartMode::Kind::diverged, DepartureMarker::diverged),
    std::pair(StartMode::Kind::outdated, DepartureMarker::outdated)};

// Has a fixed length. A quarantine is no start.
std::string last_start_of(const NodeFile& file) {
  return fmt::format("{:016x}\n", file.tokens.empty() ? 0 : file.tokens.back());
}

// Release 0.5.0 ignores both markers. It would discard the writes of a diverged directory, and it
// leaves the marker of an outdated one behind when it rejoins.
Status prepare_for_rollback(Disk& disk, const Self& self, DepartureMarker marker) {
  if (marker == DepartureMarker::diverged) {
    if (QUORIS_PLANTED("restore: an older release starts a diverged node")) return ok();
    const Status written = write_backup_marker(disk, self.directory);
    return written ? disk.sync_directory(self.directory) : written;
  }
  const auto stored = read_node_file(disk, self.directory);
  if (!stored || !*stored) return ok();
  const auto file = raft::replace_file(disk, self.directory, departure_marker_name(marker),
                                       last_start_of(**stored));
  return file ? ok() : Status(file.error());
}

// An empty or unreadable marker applies to every start.
bool marks_earlier_start(Disk& disk, const std::string& path, const NodeFile& file) {
  const auto marker = disk.open(path, Disk::Open::read);
  if (!marker || QUORIS_PLANTED("restore: a marker outlasts a rollback")) return false;
  const std::string last = last_start_of(file);
  std::string marked = last;
  return (*marker)->read_at(0, marked).has_value() && marked != last;
}

}  // namespace

bool is_doubtful_directory(Disk& disk, const persistence::DataDirectory& directory) {
  const persistence::Identity& last_run = directory.identity();
  if (!directory.has_served() || last_run.clean_end) return false;
  if (!directory.is_same_boot()) return last_run.awaited != persistence::Awaited::synced;
  if (disk.is_lost(persistence::join(directory.path(), persistence::kEndMarkName), 1)) return false;
  persistence::EndMark mark;
  return mark.open(disk, directory.path()) && mark.compare({}) == persistence::LogTail::copied;
}

void mark_quarantine(const Context& context, StartMode::Kind kind) {
  for (const auto& [marked_kind, marker] : kQuarantineMarkers) {
    if (marked_kind != kind || QUORIS_PLANTED("restore: a refusal is forgotten")) continue;
    Status written = write_departure_marker(context.env.disk, context.self.directory, marker);
    if (written) written = prepare_for_rollback(context.env.disk, context.self, marker);
    if (written) return;
    context.log.write(LogLevel::warning,
                      "cannot mark the data directory for quarantine: {}. Check the disk before "
                      "you restart this node",
                      written.error().message);
  }
}

StartMode marked_start_mode(Disk& disk, const std::string& directory, StartMode asked) {
  if (asked.is_quarantine()) return asked;
  for (const auto& [kind, marker] : kQuarantineMarkers) {
    const std::string path = persistence::join(directory, departure_marker_name(marker));
    if (disk.is_lost(path, 0)) continue;
    // A node that has begun to rejoin has no number, and moves the marker aside.
    const auto file = read_node_file(disk, directory);
    if (!file || !*file || !(*file)->is_member()) continue;
    if (!marks_earlier_start(disk, path, **file))
      return {.kind = kind, .cause = "an earlier run has left the marker " + path};
    static_cast<void>(disk.remove(path));  // or the next start does
  }
  return asked;
}

}  // namespace quoris::control
