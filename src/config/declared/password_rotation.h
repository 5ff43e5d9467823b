// The rotation of `requirepass` in a cluster whose map has the default user. All passwords here are
// hashes. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cluster/topology/declarations.h"

namespace quoris::server {

// Returns the new passwords that running members declare, which the default user accepts besides
// its own. `own` is this node's declared password, which the map may lack yet, or empty.
[[nodiscard]] std::vector<std::string> pending_passwords(const topology::ClusterMap& map,
                                                         const std::string& own);

// True if the map has a default user without this password.
[[nodiscard]] bool lacks_password(const topology::ClusterMap& map, const std::string& password);

// Returns the change that gives the default user `password` instead of the adopted one or `nopass`;
// nothing if the map has no such user.
[[nodiscard]] std::optional<topology::MapChange> replace_password(const topology::ClusterMap& map,
                                                                  const topology::Adopted& adopted,
                                                                  const std::string& password);

// Notes a former password, which no minority of the members can bring back.
void retire_password(topology::Adopted& adopted, const std::string& password);

}  // namespace quoris::server
