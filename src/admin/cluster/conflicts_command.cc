// CONFLICTS: lists acknowledged writes that lost to newer ones.
#include <algorithm>
#include <array>
#include <string>

#include "admin/cluster/cluster_commands.h"
#include "admin/modules.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"

namespace quoris::server {
namespace {

constexpr uint64_t kConflictsByDefault = 10;

// Returns the conflict log, or null if this node does not replicate data yet.
member::Conflicts* conflicts_of(NodeContext& context) {
  SharedData* const shared = context.node().shared_data;
  const bool has_any = shared != nullptr && shared->has_begun();
  return has_any ? &shared->replication().conflicts() : nullptr;
}

void reply_side(resp::ReplyWriter& reply, const member::ConflictSide& side,
                const topology::ClusterMap& map) {
  reply.map(4);
  reply.bulk("value");
  if (side.is_removal) {
    reply.null();
  } else if (side.type == store::Type::string) {
    reply.bulk(side.begin);
  } else {
    reply.bulk(store::type_name(side.type));
  }
  reply.bulk("version");
  reply.bulk(std::to_string(raw(side.version)));
  reply.bulk("node");
  const topology::Member* const member = map.find(member::node_of(side.version));
  reply.bulk(member == nullptr ? std::string_view() : std::string_view(member->name));
  reply.bulk("time");
  reply.integer(store::version_ms(side.version));
}

void reply_conflict(resp::ReplyWriter& reply, const member::Conflict& conflict,
                    const topology::ClusterMap& map) {
  reply.map(5);
  reply.bulk("id");
  reply.integer(static_cast<int64_t>(conflict.id));
  reply.bulk("time");
  reply.integer(conflict.at_ms);
  reply.bulk("key");
  reply.bulk(conflict.key);
  reply.bulk("kept");
  reply_side(reply, conflict.kept, map);
  reply.bulk("lost");
  reply_side(reply, conflict.lost, map);
}

}  // namespace

void handle_conflicts_len(NodeContext& context) {
  const member::Conflicts* const conflicts = conflicts_of(context);
  const size_t count = conflicts == nullptr ? 0 : conflicts->last().size();
  context.reply().integer(static_cast<int64_t>(count));
}

void handle_conflicts_get(NodeContext& context) {
  uint64_t wanted = kConflictsByDefault;
  if (context.count() > 3) return context.reply().error(command::errors::kSyntax);
  if (context.count() == 3) {
    const auto given = parse_uint64(context.argument(2));
    if (!given) return context.reply().error(command::errors::kNotInteger);
    wanted = *given;
  }
  const member::Conflicts* const conflicts = conflicts_of(context);
  if (conflicts == nullptr) return context.reply().array(0);
  const auto shown = static_cast<size_t>(std::min<uint64_t>(wanted, conflicts->last().size()));
  context.reply().array(shown);
  for (size_t i = 0; i < shown; ++i) {
    reply_conflict(context.reply(), conflicts->last()[i], context.node().runtime.cluster()->map());
  }
}

void handle_conflicts_reset(NodeContext& context) {
  if (member::Conflicts* const conflicts = conflicts_of(context)) conflicts->reset();
  context.reply().ok();
}

void handle_conflicts_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "GET [<count>]",
      "    Lists this node's newest conflicts (10 by default): writes that lost to newer ones, or",
      "    that a resync discarded. Each has the key and both writes: the start of the value, its",
      "    version, and the node and time (in milliseconds since 1970) at which it was made.",
      "LEN",
      "    Returns the number of logged conflicts.",
      "RESET",
      "    Clears the conflict log.",
  });
  command::reply_help(context.reply(), "CONFLICTS", kLines);
}

}  // namespace quoris::server
