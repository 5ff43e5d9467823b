// Migration: completes the map of a cluster that was created before release 0.6.0.
//
// Such a map lacks some keys, and each absence stands for an old default or a missing record. The
// leader writes them once, before it adopts any declaration. No change alters a value in force.
// Each change is refused if its key has been written since, so any leader can continue an
// interrupted migration. Pure.
#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "cluster/topology/map_change.h"

namespace quoris::server {

// Returns the leader's next changes, to be proposed in order. There are none if the migration is
// complete, or has to wait. REQUIRES: all members that are not down have announced a declaration.
[[nodiscard]] std::vector<topology::MapChange> next_migration(const topology::ClusterMap& map);

// False until the migration has written the records that adoption compares declarations with.
[[nodiscard]] bool has_adoption_records(const topology::ClusterMap& map);

// Returns the value in force while the map lacks this key, if that differs from the setting's
// default. A new cluster has to store all such settings, or it would count as an old one.
[[nodiscard]] std::optional<std::string_view> implied_value(std::string_view key);

// True if healing is off only because nobody has set `heal-after` or `forget-after`.
[[nodiscard]] bool is_healing_unconfirmed(const topology::ClusterMap& map);

// Returns the change, if any, that has to follow a user's change of this key.
[[nodiscard]] std::optional<topology::MapChange> confirm_setting(const topology::ClusterMap& map,
                                                                 std::string_view key);

}  // namespace quoris::server
