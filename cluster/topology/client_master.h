// The client master: the one member that all nodes name as master to clients of Redis Cluster and
// Redis Sentinel. The role has no meaning for replication, because any node serves all keys.
//
// With one partition the client master is that partition's primary. Otherwise the map's settings
// record it, so that it changes only when it fails or goes, and stays when its predecessor
// returns. The founder is the client master until another member is recorded. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// If the recorded member is not up, returns its successor: the lowest-numbered member that is up.
// The result is always a member. REQUIRES: map.is_founded().
[[nodiscard]] NodeNumber client_master(const ClusterMap& map);

// The change that records `master`, unless the setting changes first. Nothing if `master` is
// recorded already, or if the cluster needs no record.
[[nodiscard]] std::optional<ReplaceSetting> record_client_master(const ClusterMap& map,
                                                                 NodeNumber master);

// Returns the change that asks the primary of the only partition to hand over to another replica.
[[nodiscard]] SetSetting request_handover(const ClusterMap& map);

// Returns a text that identifies that request, or an empty one once its epoch has ended.
[[nodiscard]] std::string_view handover_request(const ClusterMap& map);

}  // namespace quoris::topology
