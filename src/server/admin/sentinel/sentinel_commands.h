// Handlers of SENTINEL; their rows stand in sentinel_rows.cc.
//
// A node that runs alone does not have the command, like a redis-server that is no Sentinel.
// REQUIRES of each: the arity fits (the dispatcher checks it).
#pragma once

namespace quoris::server {

class NodeContext;

void handle_sentinel_ckquorum(NodeContext& context);
void handle_sentinel_get_master_address(NodeContext& context);
void handle_sentinel_help(NodeContext& context);
void handle_sentinel_master(NodeContext& context);
void handle_sentinel_masters(NodeContext& context);
void handle_sentinel_myid(NodeContext& context);
void handle_sentinel_replicas(NodeContext& context);
void handle_sentinel_sentinels(NodeContext& context);

}  // namespace quoris::server
