// FAILOVER [TO host port [FORCE]] [ABORT] [TIMEOUT milliseconds]
#pragma once

namespace quoris::server {

class NodeContext;

void handle_failover(NodeContext& context);

}  // namespace quoris::server
