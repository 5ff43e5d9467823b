// REPLICAOF in a cluster: changes of the map, answered when they hold on all primaries.
#pragma once

#include <optional>

#include "base/host_port.h"

namespace quoris::server {

class NodeContext;

// Makes the cluster follow `source`, with the link on this node. Nothing: REPLICAOF NO ONE.
void set_cluster_source(NodeContext& context, const std::optional<HostPort>& source);

}  // namespace quoris::server
