// Handlers of CLUSTER and of what belongs to it; their rows stand in cluster_rows.cc.
//
// On a node that runs alone all of CLUSTER answers as a redis-server does whose cluster mode is
// off. What a client reads stands in cluster_commands.cc, what changes who is a member in
// membership_commands.cc, what is about moves in moves_commands.cc.
// REQUIRES of each: the arity fits (the dispatcher checks it).
#pragma once

#include "server/connection/session.h"

namespace quoris::member {
class Member;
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
// What Redis Cluster has and this one has not: an error that names what to use instead.
void handle_cluster_not_ours(NodeContext& context);

void handle_cluster_failover(NodeContext& context);
void handle_cluster_join(NodeContext& context);
void handle_cluster_leave(NodeContext& context);
void handle_cluster_remove(NodeContext& context);

void handle_cluster_cancel(NodeContext& context);
void handle_cluster_moves(NodeContext& context);
void handle_cluster_plan(NodeContext& context);

// READONLY, READWRITE: nothing to switch, for any node serves any client.
void handle_cluster_mode(NodeContext& context);
// ASKING: this node does, even where clients go to the primaries by themselves.
void handle_asking(NodeContext& context);

void handle_nodes(NodeContext& context);
void handle_ring(NodeContext& context);
void handle_explain(NodeContext& context);
void handle_hotkeys(NodeContext& context);
// Another node asks for this one's, or this one itself.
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

// Null, and the reply is written: this node runs alone.
[[nodiscard]] member::Member* clustered(NodeContext& context);
// The same where it is in a cluster, and not let in yet.
[[nodiscard]] member::Member* as_member(NodeContext& context);

}  // namespace quoris::server
