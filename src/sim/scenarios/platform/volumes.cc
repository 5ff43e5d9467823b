#include "sim/scenarios/platform/volumes.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/assert.h"
#include "cluster/raft/raft_files.h"
#include "persistence/identity.h"
#include "persistence/manifest.h"
#include "persistence/paths.h"
#include "persistence/segment.h"

namespace quoris::sim {

namespace {

// Returns the path of a file that holds data, Raft's state or the node's identity.
std::string draw_volume_file(SimDisk& disk, SimRng& rng) {
  const std::vector<std::string> names = disk.list(Machine::kDirectory).value();
  std::vector<std::string> paths;
  for (const std::string& name : names) {
    const bool holds_state = persistence::parse_segment_name(name) ||
                             name.starts_with("snapshot-") || name.starts_with("raft-") ||
                             name == raft::kStateName || name == persistence::kManifestName ||
                             name == persistence::kIdentityName;
    const std::string path = persistence::join(Machine::kDirectory, name);
    if (holds_state && !disk.content(path).value_or("").empty()) paths.push_back(path);
  }
  QUORIS_ASSERT(!paths.empty());
  return paths[rng.below(paths.size())];
}

}  // namespace

VolumeSnapshot snapshot_volume(Machine& machine) {
  VolumeSnapshot snapshot;
  const std::vector<std::string> names = machine.disk().list(Machine::kDirectory).value();
  for (const std::string& name : names) {
    const std::string path = persistence::join(Machine::kDirectory, name);
    if (const auto content = machine.disk().content(path)) {
      snapshot[path] = {.content = *content, .id = machine.disk().file_id(path)};
    }
  }
  return snapshot;
}

VolumeSnapshot as_file_copy(VolumeSnapshot snapshot) {
  for (auto& [path, file] : snapshot) file.id.reset();
  return snapshot;
}

void roll_back_volume(Machine& machine, const VolumeSnapshot& snapshot, SimRng& rng) {
  machine.disk().wipe();
  machine.disk().crash(rng);
  for (const auto& [path, file] : snapshot) machine.disk().put(path, file.content, file.id);
}

void roll_back_data(Machine& machine, VolumeSnapshot snapshot, SimRng& rng) {
  const auto is_of_raft = [](const auto& file) {
    return file.first.find("raft") != std::string::npos;
  };
  std::erase_if(snapshot, is_of_raft);
  for (const auto& file : snapshot_volume(machine)) {
    if (is_of_raft(file)) snapshot.insert(file);
  }
  roll_back_volume(machine, snapshot, rng);
}

void copy_volume(Machine& from, Machine& to, SimRng& rng) {
  // Simulated boot ids only count power cuts. A real machine's id differs from every id that the
  // volume's files may name.
  const auto boots = [](Machine& machine) {
    const std::string id = machine.disk().boot_id();
    return std::pair(id.size(), id);
  };
  while (boots(to) <= boots(from)) to.disk().crash(rng);
  for (const auto& [path, file] : snapshot_volume(from)) to.disk().put(path, file.content, file.id);
}

std::string damage_volume(Machine& machine, SimRng& rng) {
  if (rng.chance(333)) return delete_from_volume(machine, rng);
  const std::string path = draw_volume_file(machine.disk(), rng);
  const std::string content = machine.disk().content(path).value();
  // Damage to a segment's prewritten zeros would harm nothing.
  const uint64_t size = std::max<uint64_t>(content.find_last_not_of('\0') + 1, 1);
  const uint64_t offset = rng.below(size);
  if (rng.chance(250)) {
    machine.disk().make_unreadable(path, offset);
    return fmt::format("makes byte {} of {} in {} unreadable", offset, size, path);
  }
  if (rng.chance(500)) {
    machine.disk().flip_byte(path, offset);
    return fmt::format("corrupts byte {} of {} in {}", offset, size, path);
  }
  machine.disk().cut_off(path, offset);
  return fmt::format("shortens {} from {} to {} bytes", path, size, offset);
}

std::string rot_volume(Machine& machine, SimRng& rng) {
  const std::string path = draw_volume_file(machine.disk(), rng);
  const std::string content = machine.disk().content(path).value();
  const std::string durable = machine.disk().durable_content(path).value_or("");
  // The name may not be durable yet, and then leads to an older file, or to none.
  const size_t size = durable.find_last_not_of('\0') + 1;
  if (size == 0 || content.compare(0, size, durable, 0, size) != 0) return "spares " + path;
  const uint64_t offset = rng.below(size);
  if (rng.chance(333)) {
    machine.disk().make_unreadable(path, offset);
    return fmt::format("makes byte {} of {} in {} unreadable", offset, size, path);
  }
  machine.disk().rot(path, offset);
  return fmt::format("rots byte {} of {} in {} below the page cache", offset, size, path);
}

std::string delete_from_volume(Machine& machine, SimRng& rng) {
  const std::string path = draw_volume_file(machine.disk(), rng);
  const Status removed = machine.disk().remove(path);
  QUORIS_ASSERT(removed.has_value());
  return "deletes " + path;
}

}  // namespace quoris::sim
