// REPLICAOF in a cluster: changes the map. NO ONE is answered once all primaries are fenced.
#pragma once

#include <optional>

#include "base/host_port.h"

namespace quoris::server {

class NodeContext;

// Makes the cluster replicate from `source` through this node. nullopt means REPLICAOF NO ONE.
void set_cluster_source(NodeContext& context, const std::optional<HostPort>& source,
                        bool is_forced);

}  // namespace quoris::server
