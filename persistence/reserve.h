// The reserve: a file that holds disk space for the moment when the disk is full.
//
// Its content means nothing. It always has room for a manifest, and grows when free space gets
// scarce (src/server/storage/disk_space.h). All calls block, and a failure only leaves it smaller
// or larger than wanted.
#pragma once

#include <cstdint>
#include <string>

#include "base/disk.h"

namespace quoris::persistence {

// With more free space than this, besides that for snapshots, the reserve doesn't grow. This is
// about what another program can write between two measurements.
inline constexpr uint64_t kAmpleFreeBytes = uint64_t{1} << 30;

// Creates the file with room for a manifest, unless it exists.
void create_reserve(Disk& disk, const std::string& directory);
void remove_reserve(Disk& disk, const std::string& directory);

// These deal with the bytes beyond the room for a manifest.
[[nodiscard]] uint64_t reserved_bytes(Disk& disk, const std::string& directory);
[[nodiscard]] Status grow_reserve(Disk& disk, const std::string& directory, uint64_t bytes);
// Returns true if that has freed space.
bool release_reserve(Disk& disk, const std::string& directory);

}  // namespace quoris::persistence
