// The differences between a node's declaration and what is in force in its cluster. Pure.
#pragma once

#include <span>
#include <string>
#include <vector>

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
    const topology::Declaration& declaration, std::span<const std::string> users);

}  // namespace quoris::server
