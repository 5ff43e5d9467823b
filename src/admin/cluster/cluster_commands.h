// Handlers of CLUSTER and related commands. Their table rows are in admin/rows.
//
// A standalone node answers CLUSTER like a redis-server with cluster mode off. Queries are in
// cluster_commands.cc, membership changes in membership_commands.cc, and rebalancing in
// moves_commands.cc.
// REQUIRES, for each handler: the arity is correct (the dispatcher checks it).
#pragma once

#include "server/connection/session.h"

namespace quoris::member {
struct Notification;
}  // namespace quoris::member

namespace quoris::server {

class NodeContext;
struct Modules;

void handle_cluster_countkeysinslot(NodeContext& context);
void handle_cluster_getkeysinslot(NodeContext& context);
void handle_cluster_help(NodeContext& context);
void handle_cluster_info(NodeContext& context);
void handle_cluster_keyslot(NodeContext& context);
void handle_cluster_links(NodeContext& context);
void handle_cluster_myid(NodeContext& context);
void handle_cluster_myshardid(NodeContext& context);
void handle_cluster_nodes(NodeContext& context);
void handle_cluster_shards(NodeContext& context);
void handle_cluster_replicas(NodeContext& context);
void handle_cluster_slots(NodeContext& context);
void handle_cluster_slot_stats(NodeContext& context);
// Answers an unsupported Redis Cluster subcommand with an error that names the alternative.
void handle_cluster_not_ours(NodeContext& context);

void handle_cluster_acknowledge(NodeContext& context);
void handle_cluster_failover(NodeContext& context);
void handle_cluster_join(NodeContext& context);
void handle_cluster_leave(NodeContext& context);
void handle_cluster_remove(NodeContext& context);

void handle_cluster_cancel(NodeContext& context);
void handle_cluster_moves(NodeContext& context);
void handle_cluster_plan(NodeContext& context);
void handle_cluster_split(NodeContext& context);

// READONLY and READWRITE have no effect, because any node serves any client.
void handle_cluster_mode(NodeContext& context);
// After ASKING this node serves the connection even in a mode that redirects clients to primaries.
void handle_asking(NodeContext& context);

void handle_nodes(NodeContext& context);
void handle_ring(NodeContext& context);
void handle_explain(NodeContext& context);
void handle_hotkeys(NodeContext& context);
// Answers a query for this node's hot keys, sent by another node or by this one.
void answer_hot_keys(Modules& node, const member::Notification& question);

void handle_fault(NodeContext& context);

void handle_conflicts_get(NodeContext& context);
void handle_conflicts_help(NodeContext& context);
void handle_conflicts_len(NodeContext& context);
void handle_conflicts_reset(NodeContext& context);
void handle_repair_help(NodeContext& context);
void handle_repair_now(NodeContext& context);
void handle_repair_pause(NodeContext& context);
void handle_repair_resume(NodeContext& context);
void handle_repair_status(NodeContext& context);

}  // namespace quoris::server
