// The adoption of the members' `user` lines or ACL file. The map records which names and lines were
// adopted last, so only the users whose lines were edited change. `own_users` are the ACL lines
// that this node was started with. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "access/user_edits.h"
#include "cluster/topology/map_change.h"

namespace quoris::server {

// Returns the records of a new cluster, or none if it has no such users.
[[nodiscard]] std::vector<topology::Setting> first_configured_users(
    const access::UserConfiguration& own_users);

// Returns the changes that record the lines of a file which ACL LOAD has applied.
[[nodiscard]] std::vector<topology::SetSetting> record_loaded_users(
    const topology::ClusterMap& map, std::span<const std::string> lines, bool opens_channels);

// Returns the change, if any, after which the lines that ACL SAVE has written count as no edit.
[[nodiscard]] std::optional<topology::MapChange> record_saved_users(
    const topology::ClusterMap& map, const access::UserConfiguration& own_users,
    std::span<const std::string> saved);

// Returns the change, if any, after which no edit from before the deletion of these users adds them
// again. Those are the edits that members have declared, and the lines in `edited`.
[[nodiscard]] std::optional<topology::MapChange> record_earlier_edits(
    const topology::ClusterMap& map, const access::UserConfiguration& own_users,
    std::span<const std::string> names, std::span<const std::string> edited);

// Returns what changes once all members have these users.
[[nodiscard]] access::UserEdit pending_user_edit(const topology::ClusterMap& map,
                                                 const access::UserConfiguration& own_users);

// Returns the leader's next changes, to be proposed in order, or none.
// REQUIRES: all members that are not down have announced a declaration.
[[nodiscard]] std::vector<topology::MapChange> adopt_users(
    const topology::ClusterMap& map, const access::UserConfiguration& own_users);

}  // namespace quoris::server
