#include "admin/commands/quoris_commands.h"

#include "admin/modules.h"
#include "command/args.h"
#include "command/errors.h"
#include "routing/tracing/tracer.h"
#include "server/exec/node_context.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

using InnerError = std::string (*)(std::string_view command);

std::string no_trace_of(std::string_view command) {
  return "ERR TRACE needs a command that accesses keys, but '" +
         std::string(command.substr(0, 128)) + "' does not";
}

constexpr std::string_view kNoTraceOfWaiting = "ERR TRACE can't run blocking commands";

void reply_levels(resp::ReplyWriter& reply, const Consistency& levels) {
  reply.map(2);
  reply.bulk("READ");
  reply.bulk(level_name(levels.read));
  reply.bulk("WRITE");
  reply.bulk(level_name(levels.write));
}

// CONSISTENCY READ ONE WRITE ALL: pairs in any order; changes nothing where one of them is wrong.
void set_levels_apart(NodeContext& context) {
  Consistency levels = context.session().consistency;
  for (size_t index = 1; index < context.count(); index += 2) {
    const bool reads = command::is(context.argument(index), "READ");
    if (!reads && !command::is(context.argument(index), "WRITE")) {
      return context.reply().error(errors::kSyntax);
    }
    if (index + 1 == context.count()) return context.reply().error(errors::kSyntax);
    const std::optional<Level> level = parse_level(context.argument(index + 1));
    if (!level) return context.reply().error(errors::unknown_level(context.argument(index + 1)));
    (reads ? levels.read : levels.write) = *level;
  }
  context.session().consistency = levels;
  context.reply().ok();
}

// CONSISTENCY ORDER [STRICT | RELAXED | DEFAULT]
void show_or_set_order(NodeContext& context) {
  StrictOrder& order = context.session().order;
  if (context.count() == 2) {
    if (order == StrictOrder::automatic) return context.reply().bulk("DEFAULT");
    return context.reply().bulk(order == StrictOrder::yes ? "STRICT" : "RELAXED");
  }
  if (context.count() > 3) return context.reply().error(errors::kSyntax);
  const std::string_view word = context.argument(2);
  if (command::is(word, "STRICT")) {
    order = StrictOrder::yes;
  } else if (command::is(word, "RELAXED")) {
    order = StrictOrder::no;
  } else if (command::is(word, "DEFAULT")) {
    order = context.node().exec.rights().default_order(context.session());
  } else {
    return context.reply().error(errors::kSyntax);
  }
  context.reply().ok();
}

// The request that begins at this argument. Nothing, and it is an error, if it is none on keys.
std::optional<Planned> plan_inner(NodeContext& context, size_t at, const InnerError& error) {
  Planned planned{.session = &context.session(),
                  .arguments = context.arguments().subspan(at),
                  .is_counted = true};
  context.node().exec.dispatcher().plan(planned);
  // Inside MULTI the dispatcher lets TRACE EXEC through.
  if (planned.command == nullptr || planned.command->is_container() ||
      planned.command->spec->handler != nullptr ||
      (planned.command->has(command::runs_queue) && context.session().in_multi())) {
    return planned;
  }
  context.redact_from(at + 1);  // AUTH, HELLO, CONFIG SET: nothing of it belongs into logs
  context.reply().error(error(context.argument(at)));
  return std::nullopt;
}

// CONSISTENCY ALL SET k v. Only commands on keys: for others a level means nothing, and nothing
// that changes the connection's state (MULTI, QUIT, CONSISTENCY) can come in through here.
void run_at_level(NodeContext& context, Level level) {
  const auto planned = plan_inner(context, 2, &errors::no_level_for);
  if (!planned) return;
  Session& session = context.session();
  const Consistency before = session.consistency;
  session.consistency = {.read = level, .write = level};
  // A writer of its own: its errors are counted for the inner command alone.
  resp::ReplyWriter reply(context.reply().out(), context.reply().protocol());
  context.node().exec.dispatcher().execute_within(*planned, reply);
  session.consistency = before;
}

}  // namespace

void handle_consistency(NodeContext& context) {
  if (context.count() == 1) return reply_levels(context.reply(), context.session().consistency);
  const std::string_view word = context.argument(1);
  if (command::is(word, "READ") || command::is(word, "WRITE")) return set_levels_apart(context);
  if (command::is(word, "ORDER")) return show_or_set_order(context);
  const std::optional<Level> level = parse_level(word);
  if (!level) return context.reply().error(errors::unknown_level(word));
  if (context.count() > 2) return run_at_level(context, *level);
  context.session().consistency = {.read = *level, .write = *level};
  context.reply().ok();
}

// The reply is an array of two: what the command answers, and the lines.
void handle_trace(NodeContext& context) {
  const auto planned = plan_inner(context, 1, &no_trace_of);
  if (!planned) return;
  if (planned->command != nullptr && planned->command->has(command::blocking)) {
    return context.reply().error(kNoTraceOfWaiting);
  }
  Modules& node = context.node();
  Session& session = context.session();
  context.reply().array(2);
  const size_t begin = context.reply().out().size();
  node.tracer.begin(session);
  // A writer of its own: its errors are counted for the inner command alone.
  resp::ReplyWriter reply(context.reply().out(), context.reply().protocol());
  node.exec.dispatcher().execute_within(*planned, reply);
  // It leaves before the lines, and no sooner than without them.
  if (!node.storage.outbox().open_batch().empty()) session.await_log(Durability::kThisTurn);
  session.note_reply(begin);
  node.tracer.end(node.connections.replies().open_slot(session));
}

}  // namespace quoris::server
