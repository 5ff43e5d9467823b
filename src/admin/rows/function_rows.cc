// Rows of the commands that keep functions and call them.
#include <array>

#include "admin/commands/function_commands.h"
#include "admin/rows/rows.h"
#include "admin/rows/script_row_parts.h"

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
     .summary = "Deletes a library and its functions.",
     .arguments = kDeleteArguments,
     .node_handler = &handle_function_delete},
    {.name = "DUMP",
     .arity = 2,
     .flags = noscript,
     .extra_categories = cat_scripting,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(N), N being the functions",
     .summary = "Serializes all libraries.",
     .node_handler = &handle_function_dump},
    {.name = "FLUSH",
     .arity = -2,
     .flags = noscript | write,
     .extra_categories = cat_scripting,
     .tips = kEveryShardTips,
     .group = CommandGroup::scripting,
     .since = "7.0.0",
     .complexity = "O(N), N being the functions",
     .summary = "Deletes all libraries.",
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
     .summary = "Kills the running function, if it has written nothing. FORCE also kills one that "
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
     .complexity = "O(1), plus running its code once",
     .summary = "Loads a function library.",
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
     .summary = "Restores libraries from the output of FUNCTION DUMP.",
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
     .summary = "Shows the running function, and the number of libraries and functions.",
     .node_handler = &handle_function_stats},
});

constexpr std::string_view kFunctionComplexity = "Depends on the function";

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
     .complexity = "Depends on the subcommand",
     .summary = "Manages function libraries.",
     .subcommands = kFunctionSubcommands},
});

}  // namespace

std::span<const CommandSpec> function_rows() { return kFunctionRows; }

}  // namespace quoris::server
