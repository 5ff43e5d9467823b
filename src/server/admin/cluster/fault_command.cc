// FAULT: injects network faults between this node and others, and reports their effects.
#include <array>

#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "server/admin/cluster/cluster_commands.h"
#include "server/admin/cluster/fault_status.h"
#include "server/admin/modules.h"
#include "server/exec/node_context.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "store/corrupt.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

void fault_help(resp::ReplyWriter& reply) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "CLEAR",
      "    Takes all rules back, FAIL too.",
      "CORRUPT <key>",
      "    Damages this node's replica of the value, without a write. CLEAR doesn't undo it.",
      "DELAY <milliseconds> [<jitter>] [<which>]",
      "    Each message comes later, by as much as jitter more, drawn per message.",
      "DROP <percent> [<which>]",
      "    So many messages are lost. 0 takes the rule back, as with DELAY and DUPLICATE.",
      "DUPLICATE <percent> [<which>]",
      "    So many come twice.",
      "ENABLE | DISABLE",
      "    Whether the rules are in force. They are until DISABLE.",
      "FAIL | RECOVER",
      "    This node ignores all that it hears, until RECOVER or CLEAR.",
      "PARTITION <node> [<node> ...] | <which>",
      "    Nothing gets through, heartbeats neither, until CLEAR.",
      "STATUS",
      "    The rules, and per peer and link what was sent, delivered, dropped, doubled, delayed.",
      "<which>: WITH <node> ..., TO <node> ..., FROM <node> ..., ALL",
      "    Nodes go by name, number or id; ALL is every node. Without: WITH ALL.",
  });
  command::reply_help(reply, "FAULT", kLines);
}

void fault_corrupt(NodeContext& context) {
  if (context.count() != 3) return context.reply().error(errors::wrong_arity("fault|corrupt"));
  Modules& node = context.node();
  if (node.shared_data == nullptr) return context.reply().error(errors::kNothingToCorrupt);
  const std::string_view key = context.argument(2);
  if (!store::corrupt_value(node.storage.store(), node.runtime.database_of(key), key)) {
    return context.reply().error(errors::kNothingToCorrupt);
  }
  node.runtime.log().write(LogLevel::warning, "FAULT CORRUPT by client {}",
                           context.session().stream().peer_address());
  context.reply().ok();
}

}  // namespace

void handle_fault(NodeContext& context) {
  if (context.count() == 2 && command::is(context.argument(1), "HELP")) {
    return fault_help(context.reply());
  }
  if (command::is(context.argument(1), "CORRUPT")) return fault_corrupt(context);
  member::Member* cluster = context.node().runtime.cluster();
  if (cluster == nullptr) return context.reply().error(errors::kNoLinks);
  const Result<member::Member::FaultAnswer> answer = cluster->fault(context.arguments().subspan(1));
  if (!answer) return context.reply().error(errors::change_refused(answer.error().message));
  if (answer->status) return write_fault_status(context.reply(), *answer->status);
  context.node().runtime.log().write(LogLevel::warning, "FAULT {} by client {}", answer->rule,
                                     context.session().stream().peer_address());
  context.reply().ok();
}

}  // namespace quoris::server
