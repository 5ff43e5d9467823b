// FAULT: injects network faults between this node and others, and reports their effects.
#include <array>

#include "admin/cluster/cluster_commands.h"
#include "admin/cluster/fault_status.h"
#include "admin/modules.h"
#include "cluster/member/member.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "server/exec/node_context.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"
#include "store/write/corrupt.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

void fault_help(resp::ReplyWriter& reply) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "CLEAR",
      "    Removes all rules, including FAIL.",
      "CORRUPT <key>",
      "    Damages this node's replica of the value, without a write. CLEAR doesn't undo it.",
      "DELAY <milliseconds> [<jitter>] [<which>]",
      "    Delays each message, plus a random time of up to <jitter> milliseconds.",
      "DROP <percent> [<which>]",
      "    Drops this share of the messages. 0 removes the rule, as with DELAY and DUPLICATE.",
      "DUPLICATE <percent> [<which>]",
      "    Delivers this share of the messages twice.",
      "ENABLE | DISABLE",
      "    Turns the rules on or off. They are on by default.",
      "FAIL | RECOVER",
      "    Makes this node ignore all incoming messages, until RECOVER or CLEAR.",
      "PARTITION <node> [<node> ...] | <which>",
      "    Simulates a network partition: drops all messages, including heartbeats, until CLEAR.",
      "STATUS",
      "    Shows the rules, and message counters per peer and link.",
      "<which>: WITH <node> ..., TO <node> ..., FROM <node> ..., ALL",
      "    Nodes are given by name, number or id. The default is WITH ALL.",
  });
  command::reply_help(reply, "FAULT", kLines);
}

void fault_corrupt(NodeContext& context) {
  if (context.count() != 3) return context.reply().error(errors::wrong_arity("fault|corrupt"));
  Modules& node = context.node();
  if (node.shared_data == nullptr) return context.reply().error(errors::kNothingToCorrupt);
  const std::string_view key = context.argument(2);
  const DbIndex db = node.runtime.database_of(key, context.session().db);
  if (!store::corrupt_value(node.storage.store(), db, key)) {
    return context.reply().error(errors::kNothingToCorrupt);
  }
  node.runtime.log().write(
      LogLevel::warning,
      "FAULT CORRUPT by client {}: a value on this node was corrupted on purpose, for testing",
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
  context.node().runtime.log().write(
      LogLevel::warning,
      "FAULT {} by client {}: this test command has changed which network failures this node "
      "simulates. FAULT STATUS shows whether any are active, and FAULT CLEAR removes them all",
      answer->rule, context.session().stream().peer_address());
  context.reply().ok();
}

}  // namespace quoris::server
