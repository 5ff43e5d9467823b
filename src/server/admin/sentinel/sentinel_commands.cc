#include "server/admin/sentinel/sentinel_commands.h"

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "cluster/member/contract/timing.h"
#include "cluster/member/member.h"
#include "cluster/topology/client_master.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/failover_drill.h"
#include "command/help.h"
#include "command/sentinel_errors.h"
#include "server/admin/cluster/cluster_commands.h"
#include "server/admin/map/map_changes.h"
#include "server/admin/modules.h"
#include "server/admin/sentinel/master_queries.h"
#include "server/admin/sentinel/sentinel_replies.h"
#include "server/exec/node_context.h"
#include "server/exec/unknown_command.h"
#include "server/routing/shared_data.h"

namespace quoris::server {
namespace {

// Returns the view, or nullopt if this node has not been admitted to a cluster.
std::optional<ClusterView> members_view(NodeContext& context) {
  const member::Member* cluster = context.node().runtime.cluster();
  if (cluster == nullptr || !cluster->is_member()) return std::nullopt;
  return cluster_view_for(context.node(), context.session());
}

// Like members_view(), but also returns nullopt if argument 2 is not one of the master names.
std::optional<ClusterView> named_view(NodeContext& context) {
  std::optional<ClusterView> view = members_view(context);
  if (view && !is_master_name(*view, context.argument(2))) view.reset();
  return view;
}

// A node names no master while it is isolated, or while it still has the map from before its
// restart. Clients then ask another node.
bool knows_master(Modules& node) {
  if (node.shared_data != nullptr && node.shared_data->replication().is_cut_off()) return false;
  return sole_master(node) == topology::kNoNode || has_current_map(*node.runtime.cluster());
}

void reply_named(NodeContext& context, void (*write)(resp::ReplyWriter&, const ClusterView&)) {
  const std::optional<ClusterView> view = named_view(context);
  if (!view) return context.reply().error(command::errors::kNoSuchMaster);
  write(context.reply(), *view);
}

// Returns the next healthy member after the master, so that repeated drills visit every node.
NodeNumber next_master(const member::Member& cluster, NodeNumber master) {
  NodeNumber lowest = topology::kNoNode;
  for (const topology::Member& member : cluster.map().members) {
    const bool is_fit = member.state == topology::MemberState::up && !member.departs &&
                        !topology::is_degraded(cluster.map(), member.number) &&
                        (member.number == cluster.number() || cluster.is_well(member.number));
    if (!is_fit || member.number == master) continue;
    if (member.number > master) return member.number;
    if (lowest == topology::kNoNode) lowest = member.number;
  }
  return lowest;
}

// Waits until `former` is no longer the master, and then makes it disconnect its clients.
void await_handover(Runtime& runtime, NodeNumber former, uint64_t waited_us,
                    const ChangeDone& done) {
  member::Member& cluster = *runtime.cluster();
  if (topology::client_master(cluster.map()) != former) {
    const topology::Member* const replaced = cluster.map().find(former);
    if (replaced == nullptr) return done({});
    return cluster.propose(topology::record_drill(cluster.map(), *replaced),
                           [done](const auto& /*result*/) { done({}); });
  }
  if (waited_us > member::timing().transfer_retry_us) {
    return done(std::string(command::errors::kNoGoodReplica));
  }
  const uint64_t tick_us = member::timing().tick_us;
  static_cast<void>(runtime.env().timers.schedule(
      tick_us, [=, &runtime] { await_handover(runtime, former, waited_us + tick_us, done); }));
}

// With one partition the master is the primary, which drains its requests before it hands over.
void fail_over_primary(NodeContext& context, NodeNumber master) {
  Runtime& runtime = context.node().runtime;
  if (!runtime.cluster()->supports(topology::Feature::handover_requests)) {
    return context.reply().error(command::errors::kMasterIsPrimary);
  }
  change_map(
      context, {&topology::request_handover}, {},
      [&runtime, master](const ChangeDone& done) { await_handover(runtime, master, 0, done); });
}

}  // namespace

bool refuse_sentinel_as_standalone(NodeContext& context) {
  if (context.node().runtime.reports_cluster_mode(context.session().port)) return false;
  context.reply().error(unknown_command_error(context.arguments()));
  return true;
}

void handle_sentinel_get_master_address(NodeContext& context) {
  if (!named_view(context)) return context.reply().null_array();
  Modules& node = context.node();
  reply_with_living_master(context, [&node](resp::ReplyWriter& reply, const ClusterView& view) {
    if (!knows_master(node)) return reply.null_array();
    write_master_address(reply, view);
  });
}

void handle_sentinel_master(NodeContext& context) {
  // node-redis tries its next sentinel after an error, but not after a master that is flagged down.
  if (refuse_discovery(context)) return;
  if (!named_view(context)) return context.reply().error(command::errors::kNoSuchMaster);
  Modules& node = context.node();
  const std::string name(context.argument(2));
  reply_with_living_master(context,
                           [&node, name](resp::ReplyWriter& reply, const ClusterView& view) {
                             write_master(reply, view, name, knows_master(node));
                           });
}

void handle_sentinel_masters(NodeContext& context) {
  if (!members_view(context)) return context.reply().array(0);
  Modules& node = context.node();
  reply_with_living_master(context, [&node](resp::ReplyWriter& reply, const ClusterView& view) {
    write_masters(reply, view, knows_master(node));
  });
}

void handle_sentinel_sentinels(NodeContext& context) { reply_named(context, &write_sentinels); }

void handle_sentinel_replicas(NodeContext& context) { reply_named(context, &write_replicas); }

void handle_sentinel_ckquorum(NodeContext& context) { reply_named(context, &write_quorum); }

void handle_sentinel_failover(NodeContext& context) {
  namespace errors = command::errors;
  if (!named_view(context)) return context.reply().error(errors::kNoSuchMaster);
  const member::Member& cluster = *context.node().runtime.cluster();
  const NodeNumber master = sole_master(context.node());
  if (master == topology::kNoNode) return context.reply().error(errors::kEveryNodeIsMaster);
  const NodeNumber next = next_master(cluster, master);
  if (next == topology::kNoNode) return context.reply().error(errors::kNoGoodReplica);
  if (cluster.map().partitions.size() == 1) return fail_over_primary(context, master);
  using Change = std::optional<topology::MapChange>;
  // The role moves first, so that a disconnected client finds the new master.
  change_map(context, {[next](const topology::ClusterMap& map) -> Change {
                         return topology::record_client_master(map, next);
                       },
                       [master](const topology::ClusterMap& map) -> Change {
                         const topology::Member* const former = map.find(master);
                         if (former == nullptr) return std::nullopt;
                         return topology::record_drill(map, *former);
                       }});
}

void handle_sentinel_myid(NodeContext& context) { handle_cluster_myid(context); }

void handle_sentinel_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "CKQUORUM <master-name>",
      "    Whether a majority of the nodes is up.",
      "FAILOVER <master-name>",
      "    Make another node the master, and disconnect the clients of the old one.",
      "GET-MASTER-ADDR-BY-NAME <master-name>",
      "    Host and port of the master. Any other node serves all data, too.",
      "MASTER <master-name>",
      "    The master. The name is the cluster's, or mymaster.",
      "MASTERS",
      "    The master, listed under both names.",
      "MYID",
      "    This node's id.",
      "REPLICAS <master-name>",
      "    The live nodes other than the master, as replicas.",
      "SENTINELS <master-name>",
      "    The other live nodes, as sentinels.",
  });
  command::reply_help(context.reply(), "SENTINEL", kLines);
}

}  // namespace quoris::server
