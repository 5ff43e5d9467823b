// The cluster's part of `quoris check`: reports whether a member could start from its files.
//
// Read-only and blocking. Damage cannot be repaired, because a voter must not guess its promises.
#pragma once

#include <string>

#include "base/disk.h"
#include "persistence/check.h"

namespace quoris::control {

// Returns advice on the damage, or an empty string if there is none. Errors: those of the disk;
// unsupported if a later version wrote a file.
[[nodiscard]] Result<std::string> check_cluster_files(Disk& disk, const std::string& directory,
                                                      const persistence::LineSink& out);

}  // namespace quoris::control
