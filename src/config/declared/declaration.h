// A node's declaration: those of its flags, config lines and variables that the cluster map can
// override. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/declarations.h"
#include "server/settings/settings_table.h"

namespace quoris::server {

inline constexpr std::string_view kPasswordSetting = "requirepass";
inline constexpr std::string_view kUserLinesSetting = "user";
// Not a setting: a member announces it once a command has changed only its own `requirepass`. The
// value is a hash, or empty.
inline constexpr std::string_view kChangedPassword = "changed-requirepass";
inline constexpr std::string_view kNoDeclaredSource = "no one";

enum class DeclaredKind : uint8_t {
  cluster_wide,
  placement,  // `rack` and `weight`, which belong to one member
  password,   // `requirepass`, as a hash
  users,      // one hash of all `user` lines, or of the ACL file's
  source,     // `replicaof`
  local,      // applies to its node, unless CLUSTER CONFIG has set it
};

[[nodiscard]] DeclaredKind declared_kind(const SettingRow& row);

[[nodiscard]] std::string hash_of_users(std::span<const std::string> lines);

// REQUIRES of both: neither a map nor a command has changed the settings yet.
[[nodiscard]] topology::Declaration full_declaration(const Settings& settings);
// Leaves out local settings that would make the map too large, first those with their default.
[[nodiscard]] topology::Declaration declaration_to_announce(const Settings& settings);

// Returns the map settings with which a new cluster adopts its first member's declaration.
// `has_data`: that member brings keys or functions, which `replicaof` would erase.
[[nodiscard]] std::vector<topology::Setting> adoption_at_bootstrap(const Settings& settings,
                                                                   bool has_data);

// Returns each value that some member declares, except for `rack`, `weight` and unknown settings.
[[nodiscard]] topology::Declaration distinct_declarations(const topology::ClusterMap& map);

// True if a new cluster has this value when no node declares the setting.
[[nodiscard]] bool is_default_in_cluster(const SettingRow& row, std::string_view value);

// False for a member that is down and departs: the cluster doesn't wait for its declaration.
[[nodiscard]] bool counts_for_adoption(const topology::Member& member);

}  // namespace quoris::server
