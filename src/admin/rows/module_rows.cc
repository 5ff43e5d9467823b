// MODULE. Quoris loads no modules, but lists the built-in types that Redis has as modules.
#include <array>

#include "admin/rows/rows.h"
#include "command/help.h"
#include "command/introspection.h"
#include "command/row_parts.h"
#include "server/exec/node_context.h"

namespace quoris::server {
namespace {

void handle_module_list(NodeContext& context) { command::write_modules(context.reply()); }

void handle_module_help(NodeContext& context) {
  static constexpr std::string_view kLines[] = {
      "LIST",
      "    Lists the modules whose commands are built in. Quoris cannot load others.",
  };
  command::reply_help(context.reply(), "MODULE", kLines);
}

constexpr auto kModuleSubcommands = std::to_array<command::CommandSpec>({
    {.name = "LIST",
     .arity = 2,
     .flags = command::admin | command::noscript,
     .tips = command::kNondeterministicOrderTips,
     .group = command::CommandGroup::server,
     .since = "4.0.0",
     .complexity = "O(1)",
     .summary = "Lists the modules whose commands are built in.",
     .node_handler = &handle_module_list},
    {.name = "HELP",
     .arity = 2,
     .flags = command::loading | command::stale,
     .group = command::CommandGroup::server,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Explains the subcommands.",
     .node_handler = &handle_module_help},
});

constexpr auto kModuleRows = std::to_array<command::CommandSpec>({
    {.name = "MODULE",
     .arity = -2,
     .group = command::CommandGroup::server,
     .since = "4.0.0",
     .complexity = "Depends on the subcommand",
     .summary = "Commands on modules.",
     .subcommands = kModuleSubcommands},
});

}  // namespace

std::span<const command::CommandSpec> module_rows() { return kModuleRows; }

}  // namespace quoris::server
