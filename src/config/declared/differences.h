// The differences between the nodes' declarations and what is in force in their cluster. Pure.
#pragma once

#include <string>
#include <vector>

#include "access/user_edits.h"
#include "cluster/topology/declarations.h"

namespace quoris::server {

struct SettingDifference {
  std::string text{};       // a clause without secrets
  bool is_pending = false;  // otherwise a command has overridden the declaration

  bool operator==(const SettingDifference&) const = default;
};

// `users` are the ACL lines that `self` was started with.
[[nodiscard]] std::vector<SettingDifference> find_differences(
    const topology::ClusterMap& map, const topology::Member& self,
    const topology::Declaration& declaration, const access::UserConfiguration& users);

// Describes the adopted values, other than defaults, that are in force though no member declares
// their setting any more. Empty if there are none.
[[nodiscard]] std::string describe_undeclared_values(const topology::ClusterMap& map);

// Groups the members by their `requirepass`. Empty if all have the same, or none has one.
[[nodiscard]] std::string describe_differing_passwords(const topology::ClusterMap& map);

}  // namespace quoris::server
