// What a platform does to data directories behind the server's back.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "sim/machine.h"

namespace quoris::sim {

// A volume's files, by path, block by block.
struct VolumeFile {
  std::string content;
  std::optional<uint64_t> id;  // see SimDisk::file_id()
};

using VolumeSnapshot = std::map<std::string, VolumeFile>;

[[nodiscard]] VolumeSnapshot snapshot_volume(Machine& machine);

// Returns what a copy of each file would hold.
[[nodiscard]] VolumeSnapshot as_file_copy(VolumeSnapshot snapshot);

// Reboots the machine with an earlier snapshot of its volume. REQUIRES: no process runs there.
void roll_back_volume(Machine& machine, const VolumeSnapshot& snapshot, SimRng& rng);

// The same for all files but Raft's, whose loss could expose that of the data.
void roll_back_data(Machine& machine, VolumeSnapshot snapshot, SimRng& rng);

// Takes an atomic snapshot of a volume, and restores it on another, empty machine.
void copy_volume(Machine& from, Machine& to, SimRng& rng);

// Corrupts, shortens or deletes one file, or makes a sector unreadable. Returns what it did.
// REQUIRES: no process runs there.
[[nodiscard]] std::string damage_volume(Machine& machine, SimRng& rng);

// Damages one file on the device, under a running process. Returns what it did.
[[nodiscard]] std::string rot_volume(Machine& machine, SimRng& rng);

// Deletes one file, perhaps under a running process. Returns what it did.
[[nodiscard]] std::string delete_from_volume(Machine& machine, SimRng& rng);

}  // namespace quoris::sim
