#include "admin/commands/script_commands.h"

#include <array>
#include <string>

#include "admin/cluster/remote_kill.h"
#include "admin/modules.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "command/valkey_errors.h"
#include "routing/shared_data.h"
#include "server/exec/node_context.h"
#include "view/members.h"

namespace quoris::server {

namespace errors = command::errors;

namespace {

// Replies once the other nodes have this node's changes of the script cache.
void reply_when_shared(NodeContext& context, std::function<void(resp::ReplyWriter&)> write) {
  if (!may_await_members(context)) return write(context.reply());
  context.node().shared_data->scripts().synchronize(
      [later = LaterReply(context), write = std::move(write)] { later.write(write); });
}

}  // namespace

void handle_eval(command::DataContext& context) { context.run_script({}); }

void handle_eval_ro(command::DataContext& context) { context.run_script({.is_readonly = true}); }

void handle_evalsha(command::DataContext& context) { context.run_script({.by_sha1 = true}); }

void handle_evalsha_ro(command::DataContext& context) {
  context.run_script({.by_sha1 = true, .is_readonly = true});
}

void handle_script_debug(NodeContext& context) {
  Session& session = context.session();
  const bool has_unsent = !session.out().empty() || session.output().queue ||
                          session.stream().unsent() > 0 || session.in_exec();
  if (has_unsent) return context.reply().error(errors::kDebugInPipeline);
  const std::string_view mode = context.argument(2);
  const bool is_in_copy = command::is(mode, "YES");
  if (command::is(mode, "NO")) {
    session.debugged_by = nullptr;
  } else if (!is_in_copy && !command::is(mode, "SYNC")) {
    return context.reply().error(errors::kBadDebugMode);
  } else {
    session.debugged_by = &session;
    session.debugs_in_copy = is_in_copy;
  }
  context.reply().ok();
}

void handle_script_exists(NodeContext& context) {
  const auto asked = context.arguments().subspan(2);
  context.reply().array(asked.size());
  for (const std::string_view sha1 : asked) {
    context.reply().integer(context.node().exec.scripts().engine().find(sha1) != nullptr ? 1 : 0);
  }
}

void handle_script_flush(NodeContext& context) {
  // Scripts take little memory: both modes free it at once.
  const bool is_mode = context.count() == 3 && (command::is(context.argument(2), "SYNC") ||
                                                command::is(context.argument(2), "ASYNC"));
  if (context.count() > 2 && !is_mode) return context.reply().error(errors::kBadScriptFlush);
  context.node().exec.scripts().flush();
  if (SharedData* const shared = context.node().shared_data) shared->scripts().note_flush();
  reply_when_shared(context, [](resp::ReplyWriter& reply) { reply.ok(); });
}

void handle_script_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "DEBUG (YES|SYNC|NO)",
      "    Whether the next EVAL runs under the debugger of redis-cli --ldb. With YES",
      "    it runs in a forked process; with SYNC it changes real data and blocks the server.",
      "EXISTS <sha1> [<sha1> ...]",
      "    Which of these scripts are in this node's script cache.",
      "FLUSH [ASYNC|SYNC]",
      "    Empties the script cache.",
      "KILL",
      "    Kills the running script, if it has written nothing.",
      "    KILL FORCE also kills one that has written, and undoes its writes.",
      "LOAD <script>",
      "    Caches a script for EVALSHA without running it.",
      "SHOW <sha1>",
      "    Returns the source of a cached script.",
  });
  command::reply_help(context.reply(), "SCRIPT", kLines);
}

void handle_script_kill(NodeContext& context) { kill_script(context, false); }

void handle_script_load(NodeContext& context) {
  const auto loaded =
      context.node().exec.scripts().load(context.argument(2), true, &context.session());
  if (!loaded) return context.reply().error(loaded.error());
  const AttachmentPtr source = (*loaded)->source;
  if (SharedData* const shared = context.node().shared_data) shared->scripts().note_load(source);
  reply_when_shared(context, [source](resp::ReplyWriter& reply) { reply.bulk(source->name); });
}

void handle_script_show(NodeContext& context) {
  const script::Script* const found =
      context.node().exec.scripts().engine().find(context.argument(2));
  if (found == nullptr) return context.reply().error(errors::kNoScriptToShow);
  context.reply().bulk(found->body);
}

}  // namespace quoris::server
