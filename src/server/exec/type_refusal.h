// The error for a command whose data type some member may not know.
#pragma once

#include <string_view>

#include "cluster/member/member.h"
#include "command/errors.h"
#include "command/upgrade_errors.h"

namespace quoris::server {

// Until a restarted node finds its own start in the map, that map may predate the upgrade.
[[nodiscard]] inline std::string_view type_refusal(const member::Member& cluster) {
  const topology::Member* const self = cluster.map().find(cluster.number());
  const bool is_stale = self != nullptr && self->boot != cluster.boot();
  return is_stale ? command::errors::kLoading : command::errors::kTypeNeedsUpgrade;
}

}  // namespace quoris::server
