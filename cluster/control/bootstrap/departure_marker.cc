#include "cluster/control/bootstrap/departure_marker.h"

namespace quoris::control {
namespace {

std::string marker_path(const std::string& directory, DepartureMarker marker) {
  if (marker == DepartureMarker::copy) return directory + "/quoris.clone";
  return directory + (marker == DepartureMarker::left ? "/quoris.left" : "/quoris.removed");
}

}  // namespace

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
