// Adoption: when the members' declarations change the cluster, and how. README.md has the rules.
// Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "access/user_edits.h"
#include "cluster/topology/declarations.h"

namespace quoris::server {

struct Adoption {
  std::string setting{};  // the one whose value changes; empty if declarations are only recorded
  // Each is proposed once the one before it has been applied. The record comes last, so that the
  // next leader finishes an interrupted adoption.
  std::vector<topology::MapChange> changes{};
};

// Returns the leader's next adoption or step of the migration, which has no changes if none is due.
// `own_users` are the ACL lines that the leader was started with.
[[nodiscard]] Adoption next_adoption(const topology::ClusterMap& map,
                                     const access::UserConfiguration& own_users);

// Returns why the members' agreement is not enough for this declaration, or an empty string.
// REQUIRES: it differs from the value in force.
[[nodiscard]] std::string_view adoption_obstacle(const topology::ClusterMap& map,
                                                 const topology::Setting& declared);

// Returns the cluster's source in the form of a declaration.
[[nodiscard]] std::string source_in_force(const topology::ClusterMap& map);

}  // namespace quoris::server
