// The addresses at which a member looks for its cluster once it has lost the leader.
//
// The members may all change while a node is cut off. Only a refusal tells that node that it was
// forgotten or removed, so it has to reach a member that its map lacks. Quarantine calls the same
// addresses, so the node finds that member again after its restart.
#pragma once

#include "cluster/control/health/health_monitor.h"
#include "cluster/control/peer_directory.h"

namespace quoris::control {

// Saves the addresses of the members that were forgotten since `before`, because they may rejoin.
void remember_forgotten(const Context& context, Self& self, const topology::ClusterMap& before);

// Called periodically while there is no leader. Once a member has been unreachable for some time,
// calls the contacts and the members' addresses as seeds, so that any node may answer there.
void search_for_cluster(const Context& context, const HealthMonitor& monitor, PeerDirectory& peers);

}  // namespace quoris::control
