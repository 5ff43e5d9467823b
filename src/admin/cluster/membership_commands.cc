// CLUSTER JOIN, LEAVE, REMOVE, ACKNOWLEDGE and FAILOVER: members, their loss, and the Raft leader.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "admin/cluster/cluster_commands.h"
#include "admin/modules.h"
#include "base/conditions/table.h"
#include "base/host_port.h"
#include "cluster/member/member.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/losses.h"
#include "command/args.h"
#include "command/errors.h"
#include "server/exec/node_context.h"
#include "server/storage/storage.h"
#include "view/change_costs.h"
#include "view/cluster_view.h"
#include "view/map_changes.h"
#include "view/members.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;
using command::is;
using topology::ClusterMap;
using topology::Member;
using topology::MemberState;

// --- arguments ----------------------------------------------------------------------------------

// Returns the member named by argument 2 (default: this node), or writes an error and returns null.
const Member* member_argument(NodeContext& context, const member::Member& cluster) {
  const ClusterMap& map = cluster.map();
  const bool is_named = context.count() > 2;
  const Member* member =
      is_named ? topology::find_member(map, context.argument(2)) : map.find(cluster.number());
  if (member == nullptr) {
    context.reply().error(errors::no_such_node(is_named ? context.argument(2) : cluster.name()));
  }
  return member;
}

size_t count_staying(const ClusterMap& map) {
  return static_cast<size_t>(
      std::ranges::count_if(map.members, [](const Member& member) { return !member.departs; }));
}

// Parses "host:port", or a host and a port as separate arguments.
command::Parsed<HostPort> join_address(const NodeContext& context) {
  if (context.count() == 3) {
    Result<HostPort> parsed = parse_host_port(context.argument(2));
    if (!parsed) return errors::change_refused(parsed.error().message);
    return *std::move(parsed);
  }
  const auto port =
      command::integer_argument(context.argument(3), 1, UINT16_MAX, errors::kBadClusterPort);
  if (!port) return port.error();
  return HostPort{.host = std::string(context.argument(2)), .port = static_cast<uint16_t>(*port)};
}

void join_by(NodeContext& context, member::Member& cluster) {
  const auto seed = join_address(context);
  if (!seed) return context.reply().error(seed.error());
  if (const Status added = cluster.add_seed(*seed); !added) {
    return context.reply().error(errors::change_refused(added.error().message));
  }
  context.reply().ok();
}

// --- removal ------------------------------------------------------------------------------------

std::string removal_needs_force(std::string_view node, std::string_view cost) {
  return fmt::format(
      "ERR the node was not removed: without node '{0}' {1}. Start it again, or accept the loss "
      "with CLUSTER REMOVE {0} FORCE",
      node, cost);
}

std::string changed_during_removal(std::string_view node) {
  return fmt::format("ERR node '{}' came back, or its removal was cancelled: see NODES", node);
}

std::optional<std::string> present_removal_cost(Modules& node, NodeNumber number) {
  const ClusterView view = node.runtime.cluster()->view();
  return removal_cost(view.map(), details_of_members(node, view), number);
}

// Returns the map changes that remove a member. FORCE also gives up the members removed earlier,
// because the accepted data loss includes them. It never gives up a member that is only leaving.
std::vector<ChangeStep> removal_steps(const ClusterMap& seen, NodeNumber number, bool is_forced) {
  std::vector<ChangeStep> steps{
      [number](const ClusterMap& map) { return topology::mark_removed(map, number); },
      [number](const ClusterMap& map) -> std::optional<topology::MapChange> {
        const Member* member = map.find(number);
        if (member == nullptr || member->state != MemberState::down) return std::nullopt;
        return depart(number, true)(map);
      }};
  // The leader may have vacated the member between these steps.
  steps.push_back(steps.front());
  if (!is_forced) return steps;
  for (const Member& member : seen.members) {
    if (member.number != number && !is_removed(seen, member)) continue;
    const bool is_emptied = is_vacated(seen, member) && !holds_replicas(seen, member.number);
    if (member.number != number && is_emptied) continue;
    steps.emplace_back([removed = member.number](const ClusterMap& map) {
      return topology::mark_given_up(map, removed);
    });
  }
  return steps;
}

// Other changes may have been applied since the command was checked.
void reply_to_removal(Modules& node, NodeNumber number, resp::ReplyWriter& reply) {
  const ClusterMap& map = node.runtime.cluster()->map();
  const Member* member = map.find(number);
  if (member == nullptr) return reply.ok();
  if (!is_removed(map, *member)) return reply.error(changed_during_removal(member->name));
  const std::optional<std::string> cost = present_removal_cost(node, number);
  if (cost) return reply.error(removal_needs_force(member->name, *cost));
  reply.ok();
}

}  // namespace

void handle_cluster_join(NodeContext& context) {
  member::Member* cluster = clustered(context);
  if (cluster == nullptr) return;
  if (context.count() > 4) return context.reply().error(errors::kSyntax);
  const bool has_address = context.count() > 2;
  if (!cluster->is_member()) {
    if (!has_address) return context.reply().error(errors::kJoinWhom);
    return join_by(context, *cluster);
  }
  const Member* self = cluster->map().find(cluster->number());
  if (has_address || self == nullptr || !self->departs) {
    return context.reply().error(
        errors::is_member_already(cluster->map().name, raw(cluster->number())));
  }
  change_map(context, {depart(self->number, false)});
}

void handle_cluster_leave(NodeContext& context) {
  if (context.count() > 3) return context.reply().error(errors::kSyntax);
  member::Member* cluster = as_member(context);
  if (cluster == nullptr) return;
  const Member* member = member_argument(context, *cluster);
  if (member == nullptr) return;
  if (member->departs && !is_vacated(cluster->map(), *member)) return context.reply().ok();
  if (member->state == MemberState::down) {
    return context.reply().error(errors::is_down(member->name));
  }
  if (count_staying(cluster->map()) < 2) return context.reply().error(errors::kLastNodeStays);
  const ChangeStep mark = [number = member->number](const ClusterMap& map) {
    return topology::mark_leaving(map, number);
  };
  // Mark the member as leaving first, because one that departs without the mark counts as removed.
  // The second proposal makes the member depart even if the client does not wait.
  const ChangeStep departure = depart(member->number, true);
  if (const auto change = mark(cluster->map())) {
    cluster->propose(
        *change, [cluster, next = departure(cluster->map())](const member::ProposalResult& result) {
          if (!next || result.kind != member::ProposalResult::Kind::applied) return;
          cluster->propose(*next, [](const member::ProposalResult& /*result*/) {});
        });
  }
  change_map(context, {mark, departure});
}

void handle_cluster_remove(NodeContext& context) {
  const bool is_forced = context.count() == 4 && is(context.argument(3), "FORCE");
  if (context.count() > 3 && !is_forced) return context.reply().error(errors::kSyntax);
  const member::Member* cluster = as_member(context);
  if (cluster == nullptr) return;
  const Member* member = member_argument(context, *cluster);
  if (member == nullptr) return;
  if (member->state != MemberState::down) {
    return context.reply().error(cluster->leader() == topology::kNoNode
                                     ? errors::is_not_down_yet(member->name)
                                     : errors::is_not_down(member->name));
  }
  if (!member->departs && count_staying(cluster->map()) < 2) {
    return context.reply().error(errors::kLastNodeStays);
  }
  Modules& node = context.node();
  const NodeNumber number = member->number;
  if (const std::optional<std::string> cost = present_removal_cost(node, number)) {
    if (!is_forced) return context.reply().error(removal_needs_force(member->name, *cost));
    node.runtime.log().write(
        LogLevel::warning,
        "cluster: removing {} by force, as requested with CLUSTER REMOVE FORCE. As a result, {}",
        member->name, *cost);
  }
  change_map(context, removal_steps(cluster->map(), number, is_forced),
             [&node, number](resp::ReplyWriter& reply) { reply_to_removal(node, number, reply); });
}

void handle_cluster_acknowledge(NodeContext& context) {
  Runtime& runtime = context.node().runtime;
  if (runtime.cluster() == nullptr && runtime.conditions().has(Condition::possible_loss)) {
    const Status done = context.node().storage.durability().directory()->acknowledge_loss();
    if (!done) return context.reply().error("ERR " + done.error().message);
    runtime.conditions().clear(Condition::possible_loss);
    return context.reply().ok();
  }
  const member::Member* cluster = as_member(context);
  if (cluster == nullptr) return;
  change_map(context,
             std::vector<ChangeStep>(loss_pages(cluster->map()), &topology::acknowledge_losses));
}

void handle_cluster_failover(NodeContext& context) {
  if (context.count() > 3) return context.reply().error(errors::kSyntax);
  member::Member* cluster = as_member(context);
  if (cluster == nullptr) return;
  NodeNumber target = topology::kNoNode;
  if (context.count() == 3) {
    if (is(context.argument(2), "FORCE") || is(context.argument(2), "TAKEOVER")) {
      return context.reply().error(errors::kNoManualFailover);
    }
    const Member* member = member_argument(context, *cluster);
    if (member == nullptr) return;
    target = member->number;
  }
  if (cluster->leader() != cluster->number()) {
    const Member* leader = cluster->map().find(cluster->leader());
    return context.reply().error(
        leader == nullptr ? std::string(errors::kNoLeader)
                          : errors::leads_instead(leader->name, client_address(*leader)));
  }
  if (target == cluster->number()) return context.reply().error(errors::kLeadsAlready);
  if (const Status handed = cluster->hand_over(target); !handed) {
    return context.reply().error(errors::change_refused(handed.error().message));
  }
  context.reply().ok();
}

}  // namespace quoris::server
