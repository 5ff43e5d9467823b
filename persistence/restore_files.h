// The files of a data directory that exist only for `quoris restore`.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/disk.h"
#include "persistence/log_files.h"
#include "persistence/manifest.h"

namespace quoris::persistence {

// In a copy from scripts/backup: the time at which the copy began.
inline constexpr std::string_view kCopiedName = "quoris.copied";

// Returns true if the disk has room for this many bytes, and for the small files of a start.
[[nodiscard]] bool has_room_to_start(Disk& disk, const std::string& directory, uint64_t bytes);

// Removes the snapshots and segments that no start needs, and takes the segments out of `files`.
void remove_retained_files(Disk& disk, const Manifest& manifest, LogFiles& files);

}  // namespace quoris::persistence
