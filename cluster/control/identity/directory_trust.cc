#include "cluster/control/identity/directory_trust.h"

#include <fmt/format.h>

#include "base/planted.h"
#include "cluster/control/bootstrap/departure_marker.h"
#include "persistence/paths.h"

namespace quoris::control {

namespace {

constexpr std::array kQuarantineMarkers = {
    std::pair(StartMode::Kind::claimed, DepartureMarker::claimed),
    std::pair(StartMode::Kind::diverged, DepartureMarker::diverged),
    std::pair(StartMode::Kind::outdated, DepartureMarker::outdated)};

// Reads stored data. Release 0.6.0 wrote the directory's last start token into the marker, because
// 0.5.0 could rejoin and leave the marker behind. An empty marker applies to every start.
bool marks_earlier_start(Disk& disk, const std::string& path, const NodeFile& file) {
  const auto marker = disk.open(path, Disk::Open::read);
  if (!marker || QUORIS_PLANTED("restore: a marker outlasts a rollback")) return false;
  const std::string last = fmt::format("{:016x}\n", file.tokens.empty() ? 0 : file.tokens.back());
  std::string marked = last;
  return (*marker)->read_at(0, marked).has_value() && marked != last;
}

}  // namespace

bool is_doubtful_directory(const persistence::DataDirectory& directory) {
  using persistence::LastEnd;
  return directory.last_end() == LastEnd::copied ||
         (directory.last_end() == LastEnd::cache_lost &&
          directory.identity().awaited != persistence::Awaited::synced);
}

void mark_quarantine(const Context& context, StartMode::Kind kind) {
  for (const auto& [marked_kind, marker] : kQuarantineMarkers) {
    if (marked_kind != kind || QUORIS_PLANTED("restore: a refusal is forgotten")) continue;
    const Status written = write_departure_marker(context.env.disk, context.self.directory, marker);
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
