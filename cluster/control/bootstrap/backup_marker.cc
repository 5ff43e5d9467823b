#include "cluster/control/bootstrap/backup_marker.h"

#include <fmt/format.h>

#include "persistence/paths.h"

namespace quoris::control {
namespace {

constexpr std::string_view kBackupMarkerName = "quoris.backup";

}  // namespace

Status check_backup_marker(Disk& disk, const std::string& directory, bool has_other_members) {
  const auto marker = disk.open(persistence::join(directory, kBackupMarkerName), Disk::Open::read);
  if (!marker) return marker.error().code == Errc::not_found ? ok() : Status(marker.error());
  if (!has_other_members) return clear_backup_marker(disk, directory);
  return Error{
      Errc::invalid_argument,
      fmt::format(
          "{} is a backup of a cluster member, which may have acknowledged writes since the "
          "backup. Start with --seed and an empty data directory, or use quoris restore or quoris "
          "recover. Only if all members start from backups, delete the file {} in each",
          directory, kBackupMarkerName)};
}

Status clear_backup_marker(Disk& disk, const std::string& directory) {
  const Status removed = disk.remove(persistence::join(directory, kBackupMarkerName));
  return removed ? disk.sync_directory(directory) : removed;
}

}  // namespace quoris::control
