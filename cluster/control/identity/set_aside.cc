#include "cluster/control/identity/set_aside.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "cluster/control/bootstrap/backup_marker.h"
#include "cluster/control/bootstrap/departure_marker.h"
#include "cluster/control/offline/kept_map.h"
#include "cluster/topology/room_report.h"
#include "persistence/commit_mark.h"
#include "persistence/end_mark.h"
#include "persistence/journal_files.h"
#include "persistence/paths.h"
#include "persistence/reserve.h"

namespace quoris::control {

namespace {

// The directory may also hold the user's files, such as quoris.conf or quoris.log.
bool is_member_state(std::string_view name) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {persistence::kIdentityName, persistence::kCeilingName, persistence::kManifestName,
       persistence::kFunctionsName, persistence::kUsersName, raft::kStateName,
       persistence::kEndMarkName, persistence::kRaftCommitName});
  return std::ranges::find(kNames, name) != kNames.end() || name.ends_with(".qlog") ||
         name.ends_with(".qsnp") || name.ends_with(persistence::kJournalSuffix) ||
         name == departure_marker_name(DepartureMarker::outdated);
}

// These make the node a voter, and keep its versions from going back.
constexpr auto kVoterFiles = std::to_array<std::string_view>(
    {kNodeFileName, persistence::kIdentityName, persistence::kCeilingName, raft::kStateName,
     raft::kLogName, raft::kSnapshotName});

bool is_data_file(std::string_view name) {
  if (name.starts_with("quoris.")) return name == persistence::kManifestName;
  return is_member_state(name) && !name.starts_with("raft-");
}

// Named as by `quoris check --repair`. No rejoin deletes it, because it may hold lost writes.
Result<std::string> make_damaged_directory(Disk& disk, const std::string& directory) {
  for (unsigned number = 1;; ++number) {
    std::string path = persistence::join(directory, fmt::format("damaged-{}", number));
    const auto names = disk.list(path);
    if (!names && names.error().code != Errc::not_found) return names.error();
    // An attempt that has failed before it moved anything leaves no second directory.
    if (names && std::ranges::any_of(*names, is_data_file)) continue;
    if (Status made = disk.make_directory(path); !made) return made.error();
    return path;
  }
}

Result<std::vector<std::string>> list_member_state(Disk& disk, const std::string& directory) {
  Result<std::vector<std::string>> names = disk.list(directory);
  if (names) std::erase_if(*names, [](const std::string& name) { return !is_member_state(name); });
  return names;
}

// Files that can't be opened count as empty.
uint64_t member_state_bytes(Disk& disk, const std::string& directory) {
  const auto names = list_member_state(disk, directory);
  if (!names) return 0;
  uint64_t bytes = 0;
  for (const std::string& name : *names) {
    const auto file = disk.open(persistence::join(directory, name), Disk::Open::read);
    if (!file) continue;
    if (const Result<uint64_t> size = (*file)->size()) bytes += *size;
  }
  return bytes;
}

Status remove_member_state(Disk& disk, const std::string& directory) {
  const auto names = list_member_state(disk, directory);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (Status removed = disk.remove(persistence::join(directory, name)); !removed) return removed;
  }
  return ok();
}

std::optional<topology::ClusterMap> map_in_raft_files(
    Disk& disk, const std::string& directory, raft::ShortLog short_log = raft::ShortLog::accepted) {
  uint64_t torn_bytes = 0;
  const auto state = raft::read_state(disk, directory, torn_bytes, short_log);
  if (!state || !*state) return std::nullopt;
  Result<topology::ClusterMap> map = newest_map(**state);
  if (!map) return std::nullopt;
  return std::move(map).value();
}

// An unreadable node file is reported later in the start.
std::optional<NodeFile> pending_set_aside(Disk& disk, const std::string& directory) {
  auto stored = read_node_file(disk, directory);
  return stored && *stored && (*stored)->has_old_files ? *stored : std::nullopt;
}

Status finish_set_aside(Disk& disk, const std::string& directory) {
  if (!pending_set_aside(disk, directory)) return ok();
  const auto lock = disk.lock(directory);
  if (!lock) return lock.error();
  // Another process may have finished the move before this one got the lock.
  std::optional<NodeFile> file = pending_set_aside(disk, directory);
  if (!file) return ok();
  if (Status moved = move_files_aside(disk, directory); !moved) return moved;
  file->has_old_files = false;
  return write_node_file(disk, directory, *file);
}

}  // namespace

Status move_files_aside(Disk& disk, const std::string& directory) {
  const std::string aside = persistence::join(directory, kSetAsideName);
  if (Status made = disk.make_directory(aside); !made) return made;
  const auto names = list_member_state(disk, directory);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    Status moved = disk.rename(persistence::join(directory, name), persistence::join(aside, name));
    if (!moved) return moved;
  }
  if (Status synced = disk.sync_directory(aside); !synced) return synced;
  return disk.sync_directory(directory);
}

Result<std::unique_ptr<persistence::DataDirectory>> open_data_directory(
    Disk& disk, Rng& rng, const std::string& directory, bool is_quarantined) {
  if (is_quarantined) return persistence::DataDirectory::lock_only(disk, rng, directory);
  if (Status moved = finish_set_aside(disk, directory); !moved) return moved.error();
  return persistence::DataDirectory::open(disk, rng, directory);
}

bool is_curable_by_rejoin(Disk& disk, const std::string& directory, const Error& failure) {
  if (failure.code != Errc::corrupt) return false;
  const auto file = read_node_file(disk, directory);
  if (!file || !*file || !(*file)->is_member()) return false;
  for (const auto marker : kDepartureMarkers) {
    if (has_departure_marker(disk, directory, marker)) return false;
  }
  if (!check_backup_marker(disk, directory, true)) return false;
  const NodeNumber self = (*file)->number;
  // A shortened log may end at a time when the founder was still alone.
  const auto map = readable_map(disk, directory, self, raft::ShortLog::refused);
  return !map || std::ranges::any_of(map->members, [self](const topology::Member& member) {
    return member.number != self && !member.departs;
  });
}

std::optional<topology::ClusterMap> readable_map(Disk& disk, const std::string& directory,
                                                 NodeNumber self, raft::ShortLog short_log) {
  std::optional<topology::ClusterMap> map = map_in_raft_files(disk, directory, short_log);
  if (map && map->find(self) == nullptr) map.reset();
  return map;
}

std::optional<topology::ClusterMap> map_with_intact_vote(Disk& disk, const std::string& directory,
                                                         NodeNumber self) {
  std::optional<topology::ClusterMap> map =
      readable_map(disk, directory, self, raft::ShortLog::refused);
  const Result<persistence::Identity> identity = persistence::read_identity(disk, directory);
  const bool is_intact = map && map->shares_data() && !map->is_merging() && identity &&
                         identity->node_id == map->find(self)->identity &&
                         persistence::read_ceiling(disk, directory);
  return is_intact ? map : std::nullopt;
}

Result<std::string> set_data_aside(Disk& disk, const std::string& directory) {
  Result<std::string> aside = make_damaged_directory(disk, directory);
  if (!aside) return aside;
  for (const std::string_view name : kVoterFiles) {
    const Result<std::string> bytes = raft::read_file(disk, persistence::join(directory, name));
    if (!bytes && bytes.error().code == Errc::not_found) continue;
    if (!bytes) return bytes.error();
    if (const auto copy = raft::replace_file(disk, *aside, name, *bytes); !copy)
      return copy.error();
  }
  // From here on, a start takes whatever is left of the log for incomplete.
  Result<persistence::Identity> identity = persistence::read_identity(disk, directory);
  if (!identity) return identity.error();
  identity->clean_end.reset();
  identity->durable_end = persistence::LogPosition{0};
  identity->awaited = persistence::Awaited::nothing;
  if (Status written = write_identity(disk, directory, *identity); !written) return written.error();
  const auto names = disk.list(directory);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (!is_data_file(name)) continue;
    Status moved = disk.rename(persistence::join(directory, name), persistence::join(*aside, name));
    if (!moved) return moved.error();
  }
  if (Status synced = disk.sync_directory(*aside); !synced) return synced.error();
  if (Status synced = disk.sync_directory(directory); !synced) return synced.error();
  return aside;
}

std::optional<topology::ClusterMap> map_before_rejoin(Disk& disk, const std::string& directory) {
  const auto file = read_node_file(disk, directory);
  if (!file || !*file) return std::nullopt;
  if ((*file)->is_member()) return map_in_raft_files(disk, directory);
  if ((*file)->rejoined_at_s == 0) return std::nullopt;
  return map_in_raft_files(disk, persistence::join(directory, kSetAsideName));
}

Status check_room_to_set_aside(Disk& disk, const std::string& directory) {
  const Result<uint64_t> available = disk.free_bytes(directory);
  if (!available) return available.error();
  uint64_t needed = topology::disk_space_for(0);
  needed -= std::min(needed, persistence::reserved_bytes(disk, directory));
  needed -= std::min(needed, member_state_bytes(disk, persistence::join(directory, kSetAsideName)));
  if (*available >= needed) return ok();
  return Error{Errc::no_space,
               fmt::format("the disk needs {} free bytes to keep the old files", needed)};
}

bool delete_set_aside(Disk& disk, const std::string& directory) {
  const std::string aside = persistence::join(directory, kSetAsideName);
  if (member_state_bytes(disk, aside) == 0) return false;
  // After a failure, the next start tries again.
  disk.submit(
      [&disk, aside] {
        const Status removed = remove_member_state(disk, aside);
        return removed ? disk.sync_directory(aside) : removed;
      },
      [](const Status& /*status*/) {});
  return true;
}

Status begin_set_aside(Disk& disk, const std::string& directory, NodeFile file, uint64_t wall_s) {
  const std::string aside = persistence::join(directory, kSetAsideName);
  if (Status made = disk.make_directory(aside); !made) return made;
  if (Status removed = remove_member_state(disk, aside); !removed) return removed;
  if (Status kept = write_node_file(disk, aside, file); !kept) return kept;
  file.number = topology::kNoNode;
  file.boot = BootNumber{0};
  file.tokens.clear();
  file.rejoined_at_s = wall_s;
  file.has_old_files = true;
  file.is_lone_founder = false;
  return write_node_file(disk, directory, file);
}

}  // namespace quoris::control
