// CLUSTER CONFIG SET, UNSET and GET: settings for all nodes, which map/map_config.h applies.
#pragma once

namespace quoris::server {

class NodeContext;

void handle_cluster_config(NodeContext& context);

}  // namespace quoris::server
