// Rows of the commands that keep functions and call them.
#include <array>

#include "server/admin/commands/function_commands.h"
#include "server/admin/rows/rows.h"
#include "server/admin/rows/script_row_parts.h"

namespace quoris::server {

using namespace command;  // a row is made of its names: flags, categories, row_parts.h

namespace {

constexpr auto kFunctionArguments = script_arguments("function");
constexpr auto kDeleteArguments = std::to_array<Argument>({{.name = "library-name"}});
constexpr auto kFunctionFlushArguments = std::to_array<Argument>({{.name = "async",
                                                                   .type = ArgumentType::oneof,
                                                                   .flags = Argument::optional,
                                                                   .arguments = kFlushModes}});
constexpr auto kListArguments = std::to_array<Argument>({
    {.name = "library-name-pattern", .token = "LIBRARYNAME", .flags = Argument::optional},
    optional_word("withcode", "WITHCODE"),
});
constexpr auto kFunctionLoadArguments =
    std::to_array<Argument>({optional_word("replace", "REPLACE"), {.name = "function-code"}});
constexpr auto kRestorePolicies =
    std::array{word("flush", "FLUSH"), word("append", "APPEND"), word("replace", "REPLACE")};
constexpr auto kRestoreArguments = std::to_array<Argument>({
    {.name = "serialized-value"},
    {.name = "policy",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kRestorePolicies},
});

constexpr auto kFunctionSubcommands = std::to_array<CommandSpec>({
    {.name = "DELETE",
     .arity = 3,
     .flags = noscript | write,
     .extra_categories = cat_scripting,
     .tips = kEveryShardTips,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Forgets a library with its functions.",
     .arguments = kDeleteArguments,
     .node_handler = &handle_function_delete},
    {.name = "DUMP",
     .arity = 2,
     .flags = noscript,
     .extra_categories = cat_scripting,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(N), N being the functions",
     .summary = "Writes all libraries as one value.",
     .node_handler = &handle_function_dump},
    {.name = "FLUSH",
     .arity = -2,
     .flags = noscript | write,
     .extra_categories = cat_scripting,
     .tips = kEveryShardTips,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(N), N being the functions",
     .summary = "Forgets all libraries.",
     .arguments = kFunctionFlushArguments,
     .node_handler = &handle_function_flush},
    {.name = "HELP",
     .arity = 2,
     .flags = loading | stale,
     .extra_categories = cat_scripting,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Explains the subcommands.",
     .node_handler = &handle_function_help},
    {.name = "KILL",
     .arity = -2,
     .flags = noscript | allow_busy,
     .extra_categories = cat_scripting,
     .tips = kKillTips,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Ends the function that runs, if it has written nothing. FORCE also ends one that "
                "has, and undoes its writes.",
     .arguments = kKillArguments,
     .node_handler = &handle_function_kill},
    {.name = "LIST",
     .arity = -2,
     .flags = noscript,
     .extra_categories = cat_scripting,
     .tips = kNondeterministicOrderTips,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(N), N being the functions",
     .summary = "Shows the libraries and their functions.",
     .arguments = kListArguments,
     .node_handler = &handle_function_list},
    {.name = "LOAD",
     .arity = -3,
     .flags = noscript | write | denyoom,
     .extra_categories = cat_scripting,
     .tips = kEveryShardTips,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(1), beside running its code once",
     .summary = "Keeps a library of functions.",
     .arguments = kFunctionLoadArguments,
     .node_handler = &handle_function_load},
    {.name = "RESTORE",
     .arity = -3,
     .flags = noscript | write | denyoom,
     .extra_categories = cat_scripting,
     .tips = kEveryShardTips,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(N), N being the functions",
     .summary = "Adds the libraries of a value that DUMP has written.",
     .arguments = kRestoreArguments,
     .node_handler = &handle_function_restore},
    {.name = "STATS",
     .arity = 2,
     .flags = noscript | allow_busy,
     .extra_categories = cat_scripting,
     .tips = kShardReportTips,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Shows the function that runs, and how many there are.",
     .node_handler = &handle_function_stats},
});

constexpr std::string_view kFunctionComplexity = "That of the function";

constexpr auto kFunctionRows = std::to_array<CommandSpec>({
    {.name = "FCALL",
     .arity = -3,
     .flags = noscript | stale | skip_monitor | may_replicate | no_mandatory_keys,
     .extra_categories = cat_scripting,
     .keys = kKeysOfAnyUse,
     .group = CommandGroup::scripting,
     .routing = Routing::one_slot,
     .rank = WriteRank::remove,
     .since = "7.0.0",
     .complexity = kFunctionComplexity,
     .summary = "Calls a function.",
     .arguments = kFunctionArguments,
     .handler = &handle_fcall},
    {.name = "FCALL_RO",
     .arity = -3,
     .flags = readonly | noscript | stale | skip_monitor | no_mandatory_keys,
     .extra_categories = cat_scripting,
     .keys = kKeysOfAnyRead,
     .group = CommandGroup::scripting,
     .routing = Routing::one_slot,
     .since = "7.0.0",
     .complexity = kFunctionComplexity,
     .summary = "Calls a function that may not write.",
     .arguments = kFunctionArguments,
     .handler = &handle_fcall_ro},
    {.name = "FUNCTION",
     .arity = -2,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "That of the subcommand",
     .summary = "Keeps libraries of functions.",
     .subcommands = kFunctionSubcommands},
});

}  // namespace

std::span<const CommandSpec> function_rows() { return kFunctionRows; }

}  // namespace quoris::server
