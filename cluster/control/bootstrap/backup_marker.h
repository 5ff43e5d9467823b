// The empty file quoris.backup, by which scripts/backup marks the copy of a member's directory.
//
// The copy lacks what the member has acknowledged and voted for since. In the member's place it
// would count in quorums for writes that it does not have, so they could be lost.
#pragma once

#include <string>

#include "base/disk.h"

namespace quoris::control {

// Refuses a backup if its cluster has other members. Otherwise the directory stops being a backup.
[[nodiscard]] Status check_backup_marker(Disk& disk, const std::string& directory,
                                         bool has_other_members);

// Succeeds if there is no marker.
[[nodiscard]] Status clear_backup_marker(Disk& disk, const std::string& directory);

}  // namespace quoris::control
