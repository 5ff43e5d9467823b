// MODULE. Quoris loads no modules, but clients and tools ask for the list when they connect.
#include <array>

#include "command/help.h"
#include "command/row_parts.h"
#include "server/admin/rows/rows.h"
#include "server/exec/node_context.h"

namespace quoris::server {
namespace {

void handle_module_list(NodeContext& context) { context.reply().array(0); }

void handle_module_help(NodeContext& context) {
  static constexpr std::string_view kLines[] = {
      "LIST",
      "    The loaded modules. The list is empty, because Quoris cannot load modules.",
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
     .summary = "Lists the loaded modules: there are none.",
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
