#include "admin/commands/command_commands.h"

#include <array>

#include "admin/modules.h"
#include "command/help.h"
#include "command/introspection.h"
#include "server/exec/node_context.h"

namespace quoris::server {

using command::KeyDetail;

void handle_command(NodeContext& context) {
  command::write_command_info(context.reply(), context.node().runtime.commands(), {});
}

void handle_command_count(NodeContext& context) {
  command::write_command_count(context.reply(), context.node().runtime.commands());
}

void handle_command_list(NodeContext& context) {
  command::write_command_list(context.reply(), context.node().runtime.commands(),
                              context.arguments().subspan(2));
}

void handle_command_info(NodeContext& context) {
  command::write_command_info(context.reply(), context.node().runtime.commands(),
                              context.arguments().subspan(2));
}

void handle_command_docs(NodeContext& context) {
  command::write_command_docs(context.reply(), context.node().runtime.commands(),
                              context.arguments().subspan(2));
}

void handle_command_getkeys(NodeContext& context) {
  command::write_command_keys(context.reply(), context.node().runtime.commands(),
                              context.arguments().subspan(2), KeyDetail::names);
}

void handle_command_getkeysandflags(NodeContext& context) {
  command::write_command_keys(context.reply(), context.node().runtime.commands(),
                              context.arguments().subspan(2), KeyDetail::flags);
}

void handle_command_help(NodeContext& context) {
  static constexpr auto kLines = std::to_array<std::string_view>({
      "(no subcommand)",
      "    All commands with their arity, flags, keys and categories.",
      "COUNT",
      "    The number of commands.",
      "LIST",
      "    The command names, optionally filtered by MODULE, ACLCAT or PATTERN.",
      "INFO [<command-name> ...]",
      "    The same details as COMMAND, for the given commands.",
      "DOCS [<command-name> ...]",
      "    The summary, version and arguments of the given commands, or of all.",
      "GETKEYS <full-command>",
      "    The keys that a complete command accesses.",
      "GETKEYSANDFLAGS <full-command>",
      "    The same keys, each with its access flags.",
  });
  command::reply_help(context.reply(), "COMMAND", kLines);
}

}  // namespace quoris::server
