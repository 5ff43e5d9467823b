// The record of which ACL users came from the nodes' configuration. It tells a user that was
// deleted from the ACL file from one that a command has created. `own_users` are the ACL lines that
// this node was started with. Pure.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/map_change.h"

namespace quoris::server {

// Returns the record of a new cluster.
[[nodiscard]] topology::Setting first_configured_users(std::span<const std::string> own_users);

// Returns the change, if any, that adds this node's users to the record and removes deleted ones.
[[nodiscard]] std::optional<topology::MapChange> record_configured_users(
    const topology::ClusterMap& map, std::span<const std::string> own_users);

// Returns the change, if any, after which these users count as created by a command.
[[nodiscard]] std::optional<topology::MapChange> confirm_users(
    const topology::ClusterMap& map, std::span<const std::string> own_users,
    std::span<const std::string> names);

// Returns the recorded users that still exist, though no member declares them. The names point
// into `map`. Members announce only a hash, so the result is empty if one has other lines.
[[nodiscard]] std::vector<std::string_view> undeclared_users(
    const topology::ClusterMap& map, std::span<const std::string> own_users);

}  // namespace quoris::server
