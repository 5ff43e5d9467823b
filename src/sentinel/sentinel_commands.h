// Handlers of SENTINEL on the data ports. Their rows are in admin/rows/sentinel_rows.cc.
//
// A standalone node does not have the command, like a redis-server that is not a Sentinel.
// REQUIRES, for each handler: the arity is correct (the dispatcher checks it).
#pragma once

namespace quoris::server {

class NodeContext;

// With cluster-client-mode single, answers as a standalone Redis does and returns true. Some
// libraries take any server that answers SENTINEL MASTERS for a sentinel.
[[nodiscard]] bool refuse_sentinel_as_standalone(NodeContext& context);

void handle_sentinel_ckquorum(NodeContext& context);
void handle_sentinel_failover(NodeContext& context);
void handle_sentinel_get_master_address(NodeContext& context);
void handle_sentinel_help(NodeContext& context);
void handle_sentinel_master(NodeContext& context);
void handle_sentinel_masters(NodeContext& context);
void handle_sentinel_myid(NodeContext& context);
void handle_sentinel_replicas(NodeContext& context);
void handle_sentinel_sentinels(NodeContext& context);

}  // namespace quoris::server
