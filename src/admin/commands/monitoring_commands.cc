#include "admin/commands/monitoring_commands.h"

#include "admin/modules.h"
#include "command/args.h"
#include "command/errors.h"
#include "monitoring/cluster_reports.h"
#include "server/exec/node_context.h"

namespace quoris::server {

bool ends_with_cluster(const NodeContext& context) {
  return command::is(context.arguments().back(), "CLUSTER");
}

void handle_monitor(NodeContext& context) {
  const bool is_for_cluster = context.count() == 2 && ends_with_cluster(context);
  if (context.count() > 1 && !is_for_cluster) {
    return context.reply().error(command::errors::wrong_arity(context.command().full_name));
  }
  // A stream of lines has no end that EXEC could wait for.
  if (!context.may_block()) return context.reply().error(command::errors::kMonitorMayNotBlock);
  if (context.session().monitor) return;  // Redis, too, does not answer a second time
  if (is_for_cluster && context.node().reports != nullptr) {
    return context.node().reports->monitor.start(context);
  }
  context.node().connections.clients().add_monitor(context.session());
  context.reply().ok();
}

}  // namespace quoris::server
