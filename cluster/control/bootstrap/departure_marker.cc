#include "cluster/control/bootstrap/departure_marker.h"

#include "persistence/paths.h"

namespace quoris::control {
namespace {

std::string marker_path(const std::string& directory, DepartureMarker marker) {
  return persistence::join(directory, departure_marker_name(marker));
}

}  // namespace

std::string_view departure_marker_name(DepartureMarker marker) {
  constexpr std::array<std::string_view, kDepartureMarkers.size()> kNames = {
      "quoris.left",     "quoris.removed",  "quoris.clone",
      "quoris.outdated", "quoris.diverged", "quoris.claimed"};
  return kNames.at(static_cast<size_t>(marker));
}

bool has_departure_marker(Disk& disk, const std::string& directory, DepartureMarker marker) {
  return disk.open(marker_path(directory, marker), Disk::Open::read).has_value();
}

Status write_departure_marker(Disk& disk, const std::string& directory, DepartureMarker marker) {
  const auto file = disk.open(marker_path(directory, marker), Disk::Open::create);
  if (!file && file.error().code != Errc::already_exists) return file.error();
  return disk.sync_directory(directory);
}

Status clear_departure_markers(Disk& disk, const std::string& directory) {
  for (const DepartureMarker marker : kDepartureMarkers) {
    if (Status removed = disk.remove(marker_path(directory, marker)); !removed) return removed;
  }
  return disk.sync_directory(directory);
}

}  // namespace quoris::control
