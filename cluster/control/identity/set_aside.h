// The data directory's part of a rejoin: the old files move to `set-aside`, and the node starts
// empty with its name, its secret and its cluster's id.
//
// begin_set_aside() commits to that by rewriting quoris.cluster. The next start moves the files,
// and repeats the move after a crash.
#pragma once

#include "cluster/control/bootstrap/node_file.h"
#include "cluster/raft/raft_files.h"
#include "cluster/topology/cluster_map.h"
#include "persistence/data_directory.h"

namespace quoris::control {

inline constexpr std::string_view kSetAsideName = "set-aside";

// Durable when it returns. REQUIRES: the caller holds the lock, and repeats the call after a crash.
[[nodiscard]] Status move_files_aside(Disk& disk, const std::string& directory);

// Opens the directory for a start, after finishing a pending move. In quarantine it is only locked.
[[nodiscard]] Result<std::unique_ptr<persistence::DataDirectory>> open_data_directory(
    Disk& disk, Rng& rng, const std::string& directory, bool is_quarantined);

// Returns true if a start has failed because of damage, and other members may have the data.
[[nodiscard]] bool is_curable_by_rejoin(Disk& disk, const std::string& directory,
                                        const Error& failure);

// The newest map in Raft's files. Returns nothing if they are unreadable or it lacks `self`.
[[nodiscard]] std::optional<topology::ClusterMap> readable_map(Disk& disk,
                                                               const std::string& directory,
                                                               NodeNumber self,
                                                               raft::ShortLog short_log);

// Like readable_map(), but also nothing unless the node could vote again without its data files.
[[nodiscard]] std::optional<topology::ClusterMap> map_with_intact_vote(Disk& disk,
                                                                       const std::string& directory,
                                                                       NodeNumber self);

// Moves the data files to a new subdirectory, beside copies of the others, and returns its path.
// The next start finds a member whose replicas are incomplete, also after a crash in between.
[[nodiscard]] Result<std::string> set_data_aside(Disk& disk, const std::string& directory);

// The last map of a node that is in quarantine, or has left it and has yet to be admitted.
[[nodiscard]] std::optional<topology::ClusterMap> map_before_rejoin(Disk& disk,
                                                                    const std::string& directory);

// Fails unless the disk has room for an empty member. The leader checks the room for its replicas.
[[nodiscard]] Status check_room_to_set_aside(Disk& disk, const std::string& directory);

// Begins to delete the old files in a job. Returns false if there are none.
[[nodiscard]] bool delete_set_aside(Disk& disk, const std::string& directory);

// Deletes an earlier rejoin's files. `file` is the member's node file.
[[nodiscard]] Status begin_set_aside(Disk& disk, const std::string& directory, NodeFile file,
                                     uint64_t wall_s);

}  // namespace quoris::control
