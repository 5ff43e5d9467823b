// NODES, RING and EXPLAIN: show the members, the data placement, and the replicas of a key.
#include "admin/cluster/cluster_admin.h"
#include "admin/cluster/cluster_commands.h"
#include "admin/modules.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"
#include "server/exec/watching.h"
#include "view/failures.h"
#include "view/move_watch.h"
#include "view/node_table.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;
using command::is;

// Returns the rebalancing progress, which is empty if this node is standalone or not admitted yet.
topology::MoveStats moves_of(Modules& node) {
  const bool is_member = node.runtime.cluster() != nullptr && node.runtime.cluster()->is_member();
  return is_member ? node.moves->stats() : topology::MoveStats();
}

}  // namespace

void handle_nodes(NodeContext& context) {
  ClusterView view = cluster_view(context.node());
  fill_own_address(context.session().stream(), view);
  Modules& node = context.node();
  const topology::MoveStats moves = moves_of(node);
  const std::vector<member::MemberDetails> details = details_of_members(node, view);
  if (context.count() == 1) {
    const auto effects = effects_of_failures(view, details);
    return write_lines(context.reply(), node_table(view, moves, effects));
  }
  if (context.count() > 2 || !is(context.argument(1), "FULL")) {
    return context.reply().error(errors::kSyntax);
  }
  write_nodes_full(context.reply(), view, details, moves);
}

void handle_ring(NodeContext& context) {
  Modules& node = context.node();
  const ClusterView view = cluster_view(node);
  if (context.count() == 1) {
    if (!view.map().is_founded()) return context.reply().error(errors::kNoRing);
    std::vector<std::optional<uint64_t>> keys;
    for (const member::MemberDetails& details : details_of_members(node, view)) {
      keys.push_back(details.keys);
    }
    return write_lines(context.reply(), ring_table(view, keys));
  }
  if (context.count() != 3 || !is(context.argument(1), "KEY")) {
    return context.reply().error(errors::kSyntax);
  }
  if (!view.map().is_founded()) return context.reply().error(errors::kNoRing);
  write_ring_key(context.reply(), view.map(), context.argument(2));
}

void handle_explain(NodeContext& context) {
  Modules& node = context.node();
  const std::string_view key = context.argument(1);
  if (SharedData* const shared = node.shared_data; shared != nullptr) {
    return context.node().cluster_admin->explainer().explain(context.session(), key);
  }
  // Without replication, this node holds the only replica.
  ClusterView view = cluster_view(node);
  fill_own_address(context.session().stream(), view);
  const DbIndex db = context.session().db;
  Explanation explanation{
      .slot = node.runtime.key_layout().slot_of(key), .entry = {}, .reports = {}};
  explanation.entry.primary.node = view.self;
  explanation.entry.replicas = {view.self};
  explanation.reports.push_back(
      {.node = view.self,
       .is_serving = true,
       .is_in_sync = true,
       .position = {},
       .version = raw(version_now(node.exec, db, node.storage.store().db(db).hashed(key)))});
  write_explanation(context.reply(), view.map(), explanation, node.runtime.now_ms());
}

}  // namespace quoris::server
