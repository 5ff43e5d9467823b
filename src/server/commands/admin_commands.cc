#include "server/commands/admin_commands.h"

#include <memory>

#include "command/args.h"
#include "command/errors.h"
#include "server/cluster/shared_data.h"
#include "server/node.h"
#include "server/node_context.h"
#include "server/replica/replica.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;
using command::is;

struct ShutdownOptions {
  bool save = false;
  bool nosave = false;
  bool abort = false;
  bool now = false;  // neither clients nor other nodes are waited for
  bool force = false;
};

command::Parsed<ShutdownOptions> parse_shutdown(const NodeContext& context) {
  ShutdownOptions options;
  for (const std::string_view word : context.arguments().subspan(1)) {
    if (is(word, "SAVE")) {
      options.save = true;
    } else if (is(word, "NOSAVE")) {
      options.nosave = true;
    } else if (is(word, "ABORT")) {
      options.abort = true;
    } else if (is(word, "NOW")) {
      options.now = true;
    } else if (is(word, "FORCE")) {
      options.force = true;
    } else {
      return std::string(errors::kSyntax);
    }
  }
  const bool stops = options.save || options.nosave || options.now || options.force;
  if ((options.abort && stops) || (options.save && options.nosave)) {
    return std::string(errors::kSyntax);
  }
  return options;
}

// Milliseconds to wait, 0: for ever. Nothing, and an error is written: they make no sense.
std::optional<int64_t> time_to_wait(NodeContext& context, std::string_view word) {
  // A time that no client sees the end of; keeps sums in range.
  constexpr int64_t kLongestMs = int64_t{100} * 365 * 24 * 3600 * 1000;
  const auto timeout_ms = parse_int64(word);
  if (timeout_ms && *timeout_ms >= 0) return std::min(*timeout_ms, kLongestMs);
  context.reply().error(timeout_ms ? errors::kTimeoutNegative : errors::kTimeoutNotInteger);
  return std::nullopt;
}

}  // namespace

void handle_time(NodeContext& context) {
  const int64_t now_us = context.node().read_time_us();
  context.reply().array(2);
  context.reply().bulk_integer(now_us / 1'000'000);
  context.reply().bulk_integer(now_us % 1'000'000);
}

void handle_role(NodeContext& context) {
  const Replica& replica = context.node().replica();
  if (replica.is_active()) return replica.write_role(context.reply());
  context.reply().array(3);
  context.reply().bulk("master");
  context.reply().integer(0);
  context.reply().array(0);
}

// There are no replicas in Redis's sense: a caller that wants none goes on at once, another one
// waits its time and learns that there were none.
void handle_wait(NodeContext& context) {
  const auto replicas = command::integer_argument(context.argument(1));
  if (!replicas) return context.reply().error(replicas.error());
  const std::optional<int64_t> timeout_ms = time_to_wait(context, context.argument(2));
  if (!timeout_ms) return;
  if (*replicas <= 0 || !context.may_block()) return context.reply().integer(0);
  if (SharedData* const shared = context.node().shared_data(); shared != nullptr) {
    return shared->router().copy_counts().wait(context.session(), *replicas, *timeout_ms);
  }
  context.node().clients().block(context.session(), *timeout_ms,
                                 [](resp::ReplyWriter& reply, UnblockReason reason) {
                                   if (reason == UnblockReason::client_unblock) {
                                     reply.error(errors::kUnblocked);
                                   } else {
                                     reply.integer(0);
                                   }
                                 });
}

// The copy of a node that runs alone is the only one.
void handle_waitconverged(NodeContext& context) {
  const std::optional<int64_t> timeout_ms = time_to_wait(context, context.argument(1));
  if (!timeout_ms) return;
  SharedData* const shared = context.node().shared_data();
  if (shared == nullptr) return context.reply().integer(1);
  shared->router().convergence().wait(context.session(), *timeout_ms);
}

// Answers nothing: the connection's end is the answer.
void handle_shutdown(NodeContext& context) {
  const auto options = parse_shutdown(context);
  if (!options) return context.reply().error(options.error());
  Node& node = context.node();
  if (options->abort) {
    if (!node.abort_shutdown()) return context.reply().error(errors::kNoShutdown);
    return context.reply().ok();
  }
  if (node.scripts().is_running()) {
    if (!options->nosave) return context.reply().error(node.scripts().busy_error());
    node.log().write(LogLevel::warning, "SHUTDOWN NOSAVE ends the process while a script runs");
    return node.edge().end_at_once();
  }
  if (options->save && node.durability().directory() == nullptr) {
    return context.reply().error(errors::kShutdownFailed);
  }
  node.log().write(LogLevel::notice, "shutdown requested by client {}",
                   context.session().stream().peer_address());
  std::optional<bool> save;
  if (options->save || options->nosave) save = options->save;
  // Lives as long as the client waits for this: it may be unblocked, and wait for something else.
  const auto waiter = std::make_shared<SessionId>(context.session().id());
  Clients& clients = node.clients();
  clients.block(context.session(), 0, [waiter](resp::ReplyWriter& reply, UnblockReason reason) {
    reply.error(reason == UnblockReason::client_unblock ? errors::kUnblocked
                                                        : errors::kShutdownFailed);
  });
  context.session().blocked().is_for_work = true;
  node.shutdown({.save = save, .force = options->force, .now = options->now},
                [&clients, weak = std::weak_ptr(waiter)] {
                  const std::shared_ptr<SessionId> waits = weak.lock();
                  if (waits == nullptr) return;
                  clients.unblock(*clients.find(*waits), UnblockReason::ready);
                });
}

}  // namespace quoris::server
