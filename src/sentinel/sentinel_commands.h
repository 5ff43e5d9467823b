// Handlers of SENTINEL on the data ports. Their rows are in admin/rows/sentinel_rows.cc.
//
// A standalone node does not have the command, like a redis-server that is not a Sentinel.
// REQUIRES, for each handler: the arity is correct (the dispatcher checks it).
#pragma once

#include "server/exec/node_context.h"

namespace quoris::server {

struct SentinelParts;

// With cluster-client-mode single, answers as a standalone Redis does and returns true.
[[nodiscard]] bool refuse_sentinel_as_standalone(ContextOf<SentinelParts> context);

void handle_sentinel_ckquorum(ContextOf<SentinelParts> context);
void handle_sentinel_failover(ContextOf<SentinelParts> context);
void handle_sentinel_get_master_address(ContextOf<SentinelParts> context);
void handle_sentinel_help(ContextOf<SentinelParts> context);
void handle_sentinel_master(ContextOf<SentinelParts> context);
void handle_sentinel_masters(ContextOf<SentinelParts> context);
void handle_sentinel_myid(ContextOf<SentinelParts> context);
void handle_sentinel_replicas(ContextOf<SentinelParts> context);
void handle_sentinel_sentinels(ContextOf<SentinelParts> context);

}  // namespace quoris::server
