// Handlers of the commands by which data moves from one server to another; rows in replica_rows.cc.
//
// REQUIRES of each: the arity fits (the dispatcher checks it).
#pragma once

namespace quoris::server {

class NodeContext;

// REPLICAOF and SLAVEOF.
void handle_replicaof(NodeContext& context);
void handle_migrate(NodeContext& context);

}  // namespace quoris::server
