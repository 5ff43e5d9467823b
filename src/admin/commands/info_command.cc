// INFO, METRICS and STATUS: what a node tells of itself, for people and for programs.
#include "admin/commands/info_command.h"

#include "admin/commands/monitoring_commands.h"
#include "admin/modules.h"
#include "command/args.h"
#include "command/errors.h"
#include "monitoring/cluster_reports.h"
#include "monitoring/disk_report.h"
#include "monitoring/info_sections.h"
#include "monitoring/metrics.h"
#include "monitoring/recorder.h"
#include "monitoring/status_report.h"
#include "server/exec/node_context.h"
#include "switchover/foreign_sentinels.h"
#include "view/members.h"

namespace quoris::server {

void handle_info(NodeContext& context) {
  Modules& node = context.node();
  const auto names = context.arguments().subspan(1);
  const ClientPort port = context.session().port;
  const auto text = [&] { return info_text(node, port, names); };
  if (answer_foreign_sentinel(context, std::cref(text))) return;
  if (!may_await_members(context) || !asks_for_keyspace(names) ||
      !node.reports->keyspace.needs_refresh(port)) {
    return context.reply().verbatim("txt", text());
  }
  node.reports->keyspace.refresh([&node, port, later = LaterReply::holding(context),
                                  kept = std::vector<std::string>(names.begin(), names.end())] {
    const std::vector<std::string_view> views(kept.begin(), kept.end());
    later.write(
        [&](resp::ReplyWriter& reply) { reply.verbatim("txt", info_text(node, port, views)); });
  });
}

void handle_metrics(NodeContext& context) {
  context.reply().verbatim("txt", metrics_text(context.node()));
}

void handle_status(NodeContext& context) {
  if (context.count() == 1) {
    return context.reply().verbatim("txt", status_text(context.node(), &context.session()));
  }
  if (context.count() == 2 && command::is(context.argument(1), "DISKS"))
    return reply_with_disks(context);
  if (context.count() == 2 && command::is(context.argument(1), "KEYS"))
    return reply_with_key_counts(context);
  if (context.count() > 2 || !command::is(context.argument(1), "HISTORY")) {
    return context.reply().error(command::errors::kSyntax);
  }
  context.reply().verbatim("txt", context.node().recorder->text());
}

}  // namespace quoris::server
