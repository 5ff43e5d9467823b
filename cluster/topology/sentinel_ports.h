// The ports on which members behave like Redis Sentinel. Each has a setting in the map. Pure.
#pragma once

#include <cstdint>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// Returns 0 if the member has none.
[[nodiscard]] uint16_t sentinel_port_of(const ClusterMap& map, const Member& member);

// Returns the change that announces the port, or that withdraws it if it is 0.
[[nodiscard]] SetSetting announce_sentinel_port(NodeNumber member, uint16_t port);

}  // namespace quoris::topology
