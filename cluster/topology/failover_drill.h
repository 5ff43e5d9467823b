// Failover drills (SENTINEL FAILOVER): the map names the process that has lost the role of client
// master in the latest drill, so that this process disconnects its clients. Pure.
#pragma once

#include <string_view>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// The change that tells `former_master` to disconnect its clients.
[[nodiscard]] SetSetting record_drill(const ClusterMap& map, const Member& former_master);

// Returns a text that identifies the latest drill if it names this process, or an empty one.
[[nodiscard]] std::string_view drill_for(const ClusterMap& map, NodeNumber node, BootNumber boot);

}  // namespace quoris::topology
