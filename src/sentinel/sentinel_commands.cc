#include "sentinel/sentinel_commands.h"

#include <string>
#include <utility>

#include "cluster/member/member.h"
#include "command/sentinel_errors.h"
#include "sentinel/drill.h"
#include "sentinel/master_queries.h"
#include "sentinel/parts.h"
#include "sentinel/sentinel_replies.h"
#include "server/exec/node_context.h"
#include "server/exec/unknown_command.h"
#include "view/members.h"

namespace quoris::server {
namespace {

void reply_named(ContextOf<SentinelParts> context, SentinelReply write) {
  SentinelParts& node = context.node();
  write(context.reply(),
        sentinel_view(node, cluster_view_for(node, context.session()), SentinelChannel::data_port),
        context.arguments().back());
}

void reply_about_master(ContextOf<SentinelParts> context, SentinelReply write) {
  reply_with_living_master(
      context, [&node = context.node(), name = std::string(context.arguments().back()), write](
                   resp::ReplyWriter& reply, const ClusterView& view) {
        write(reply, sentinel_view(node, view, SentinelChannel::data_port), name);
      });
}

}  // namespace

bool refuse_sentinel_as_standalone(ContextOf<SentinelParts> context) {
  if (context.node().runtime.reports_cluster_mode(context.session().port)) return false;
  context.reply().error(unknown_command_error(context.arguments()));
  return true;
}

void handle_sentinel_get_master_address(ContextOf<SentinelParts> context) {
  reply_about_master(context, &write_master_address);
}

void handle_sentinel_master(ContextOf<SentinelParts> context) {
  // node-redis tries its next sentinel after an error, but not after a master that is flagged down.
  if (refuse_discovery(context)) return;
  reply_about_master(context, &write_master);
}

void handle_sentinel_masters(ContextOf<SentinelParts> context) {
  context.reply().error(command::errors::kMastersOnDataPort);
}

void handle_sentinel_sentinels(ContextOf<SentinelParts> context) {
  reply_named(context, &write_sentinels);
}

void handle_sentinel_replicas(ContextOf<SentinelParts> context) {
  SentinelParts& node = context.node();
  SentinelView view =
      sentinel_view(node, cluster_view_for(node, context.session()), SentinelChannel::data_port);
  if (node.shared_data != nullptr) view.offsets = member_offsets(node);
  write_replicas(context.reply(), view, context.arguments().back());
}

void handle_sentinel_ckquorum(ContextOf<SentinelParts> context) {
  reply_named(context, &write_quorum);
}

void handle_sentinel_failover(ContextOf<SentinelParts> context) {
  Drill drill = plan_drill(context.node(), context.argument(2), SentinelChannel::data_port);
  if (!drill.refusal.empty()) return context.reply().error(drill.refusal);
  change_map(context, std::move(drill.steps), {}, std::move(drill.then));
}

void handle_sentinel_myid(ContextOf<SentinelParts> context) {
  const member::Member* const cluster = in_cluster_mode(context);
  if (cluster != nullptr) context.reply().bulk(cluster->identity());
}

void handle_sentinel_help(ContextOf<SentinelParts> context) {
  write_sentinel_help(context.reply());
}

}  // namespace quoris::server
