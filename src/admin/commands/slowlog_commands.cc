// SLOWLOG and COMMANDLOG.
#include <algorithm>
#include <array>

#include "admin/cluster_wide/cluster_slowlog.h"
#include "admin/commands/monitoring_commands.h"
#include "admin/modules.h"
#include "command/args.h"
#include "command/errors.h"
#include "command/help.h"
#include "command/valkey_errors.h"
#include "server/exec/node_context.h"

namespace quoris::server {
namespace {

namespace errors = command::errors;

constexpr std::string_view kDefaultEntryCount = "10";

// How many entries to show at most; -1 stands for all.
command::Parsed<size_t> entry_count_argument(std::string_view text) {
  const auto given = parse_int64(text);
  if (!given || *given < -1) return std::string(errors::kBadSlowlogCount);
  return *given == -1 ? SIZE_MAX : static_cast<size_t>(*given);
}

void reply_newest_entries(resp::ReplyWriter& reply, const Slowlog& log, size_t count) {
  const size_t shown = std::min(count, log.entries().size());
  reply.array(shown);
  for (size_t index = 0; index < shown; ++index) write_slowlog_entry(reply, log.entries()[index]);
}

// The log that COMMANDLOG's last argument names. Null: there is none, and the error is written.
Slowlog* named_command_log(NodeContext& context) {
  const std::string_view name = context.arguments().back();
  CommandLogs& logs = context.node().runtime.command_logs();
  if (command::is(name, "SLOW")) return &logs.of(CommandLogType::slow);
  if (command::is(name, "LARGE-REQUEST")) return &logs.of(CommandLogType::large_request);
  if (command::is(name, "LARGE-REPLY")) return &logs.of(CommandLogType::large_reply);
  context.reply().error(errors::kBadCommandLogType);
  return nullptr;
}

void run_with_cluster_option(NodeContext& context, SlowlogAction action) {
  if (context.count() != 3 || !ends_with_cluster(context)) {
    // Redis has no argument here, and answers any with this error.
    return context.reply().error(errors::wrong_arity(context.command().full_name));
  }
  run_on_all_slowlogs(context, {.action = action});
}

}  // namespace

void handle_slowlog_get(NodeContext& context) {
  const bool is_for_cluster = ends_with_cluster(context);
  const size_t arguments = context.count() - (is_for_cluster ? 1 : 0);
  if (arguments > 3) {
    return context.reply().error(errors::bad_subcommand_call(context.argument(1), "SLOWLOG"));
  }
  const auto count =
      entry_count_argument(arguments == 3 ? context.argument(2) : kDefaultEntryCount);
  if (!count) return context.reply().error(count.error());
  if (is_for_cluster) {
    return run_on_all_slowlogs(context, {.action = SlowlogAction::get, .count = *count});
  }
  reply_newest_entries(context.reply(), context.node().runtime.slowlog(), *count);
}

void handle_slowlog_len(NodeContext& context) {
  if (context.count() > 2) return run_with_cluster_option(context, SlowlogAction::len);
  context.reply().integer(static_cast<int64_t>(context.node().runtime.slowlog().entries().size()));
}

void handle_slowlog_reset(NodeContext& context) {
  if (context.count() > 2) return run_with_cluster_option(context, SlowlogAction::reset);
  context.node().runtime.slowlog().reset();
  context.reply().ok();
}

void handle_slowlog_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "GET [<count>]",
      "    The newest entries of the slow log (10 of them, -1: all). Each has its number, the time",
      "    in seconds since 1970, its duration in microseconds, the arguments, and the client's",
      "    address and name. With CLUSTER at the end: the entries of all nodes, each with its",
      "    node's name.",
      "LEN",
      "    How many entries there are. With CLUSTER: on all nodes together.",
      "RESET",
      "    Drop all entries. With CLUSTER: on all nodes.",
  });
  command::reply_help(context.reply(), "SLOWLOG", kLines);
}

void handle_commandlog_get(NodeContext& context) {
  const auto count = entry_count_argument(context.argument(2));
  if (!count) return context.reply().error(count.error());
  if (const Slowlog* const log = named_command_log(context)) {
    reply_newest_entries(context.reply(), *log, *count);
  }
}

void handle_commandlog_len(NodeContext& context) {
  if (const Slowlog* const log = named_command_log(context)) {
    context.reply().integer(static_cast<int64_t>(log->entries().size()));
  }
}

void handle_commandlog_reset(NodeContext& context) {
  if (Slowlog* const log = named_command_log(context)) {
    log->reset();
    context.reply().ok();
  }
}

void handle_commandlog_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "GET <count> <type>",
      "    Return the newest entries (-1: all) of the log SLOW, LARGE-REQUEST or LARGE-REPLY.",
      "    Each has an id, a Unix time, the duration in microseconds or the size in bytes, the",
      "    arguments, and the client's address and name.",
      "LEN <type>",
      "    Return the number of entries in a log.",
      "RESET <type>",
      "    Remove all entries from a log.",
  });
  command::reply_help(context.reply(), "COMMANDLOG", kLines);
}

}  // namespace quoris::server
