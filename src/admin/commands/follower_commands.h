// The commands that followers and backup tools send: REPLCONF, PSYNC and SYNC.
#pragma once

namespace quoris::server {

class NodeContext;

void handle_replconf(NodeContext& context);
void handle_psync(NodeContext& context);
void handle_sync(NodeContext& context);

}  // namespace quoris::server
