// Rows of the commands that run and keep scripts.
#include <array>

#include "admin/commands/script_commands.h"
#include "admin/rows/rows.h"
#include "admin/rows/script_row_parts.h"
#include "command/row_parts.h"

namespace quoris::server {

using namespace command;  // a row is made of its names: flags, categories, row_parts.h

namespace {

constexpr auto kKeysOfKnownScript = std::array{script_keys(key_rw | key_access | key_update)};
constexpr auto kKeysOfKnownReader = std::array{script_keys(key_ro | key_access)};

constexpr auto kScriptArguments = script_arguments("script");
constexpr auto kSha1Arguments = script_arguments("sha1");
constexpr auto kLoadArguments = std::to_array<Argument>({{.name = "script"}});
constexpr auto kScriptShowArguments = std::to_array<Argument>({{.name = "sha1"}});
constexpr auto kExistsArguments =
    std::to_array<Argument>({{.name = "sha1", .flags = Argument::multiple}});
constexpr auto kDebugModes = std::array{word("yes", "YES"), word("sync", "SYNC"), word("no", "NO")};
constexpr auto kDebugArguments = std::to_array<Argument>(
    {{.name = "mode", .type = ArgumentType::oneof, .arguments = kDebugModes}});
constexpr auto kFlushArguments = std::to_array<Argument>({{.name = "async",
                                                           .type = ArgumentType::oneof,
                                                           .since = "6.2.0",
                                                           .flags = Argument::optional,
                                                           .arguments = kFlushModes}});
constexpr auto kFlushHistory =
    std::to_array<HistoryNote>({{"6.2.0", "ASYNC and SYNC say how memory is freed."}});

constexpr auto kExistsTips =
    std::array{kAllShards, std::string_view("response_policy:agg_logical_and")};
constexpr std::string_view kComplexity = "Depends on the script";

constexpr auto kScriptSubcommands = std::to_array<CommandSpec>({
    {.name = "DEBUG",
     .arity = 3,
     .flags = noscript,
     .extra_categories = cat_scripting,
     .group = CommandGroup::scripting,
     .since = "3.2.0",
     .complexity = "O(1)",
     .summary = "Runs the connection's next EVAL under a debugger: see redis-cli --ldb.",
     .arguments = kDebugArguments,
     .node_handler = &handle_script_debug},
    {.name = "EXISTS",
     .arity = -3,
     .flags = noscript,
     .extra_categories = cat_scripting,
     .tips = kExistsTips,
     .group = CommandGroup::scripting,
     .since = "2.6.0",
     .complexity = "O(N), N being the scripts asked for",
     .summary = "Checks which of these scripts are in the node's cache.",
     .arguments = kExistsArguments,
     .node_handler = &handle_script_exists},
    {.name = "FLUSH",
     .arity = -2,
     .flags = noscript,
     .extra_categories = cat_scripting,
     .tips = kEveryNodeTips,
     .group = CommandGroup::scripting,
     .since = "2.6.0",
     .complexity = "O(N), N being the scripts",
     .summary = "Empties the script cache.",
     .history = kFlushHistory,
     .arguments = kFlushArguments,
     .node_handler = &handle_script_flush},
    {.name = "HELP",
     .arity = 2,
     .flags = loading | stale,
     .extra_categories = cat_scripting,
     .group = CommandGroup::scripting,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Explains the subcommands.",
     .node_handler = &handle_script_help},
    {.name = "KILL",
     .arity = -2,
     .flags = noscript | allow_busy,
     .extra_categories = cat_scripting,
     .tips = kKillTips,
     .group = CommandGroup::scripting,
     .since = "2.6.0",
     .complexity = "O(1)",
     .summary = "Kills the running script, if it has written nothing. FORCE also kills one that "
                "has, and undoes its writes.",
     .arguments = kKillArguments,
     .node_handler = &handle_script_kill},
    {.name = "LOAD",
     .arity = 3,
     .flags = noscript | stale,
     .extra_categories = cat_scripting,
     .tips = kEveryNodeTips,
     .group = CommandGroup::scripting,
     .since = "2.6.0",
     .complexity = "O(N), N being the length of the script",
     .summary = "Caches a script for EVALSHA and returns its SHA-1.",
     .arguments = kLoadArguments,
     .node_handler = &handle_script_load},
    {.name = "SHOW",
     .arity = 3,
     .flags = noscript | stale,
     .extra_categories = cat_scripting,
     .group = CommandGroup::scripting,
     .since = "8.0.0",
     .complexity = "O(N), N being the length of the script",
     .summary = "Returns the source of a script in this node's cache.",
     .arguments = kScriptShowArguments,
     .node_handler = &handle_script_show},
});

constexpr auto kScriptRows = std::to_array<CommandSpec>({
    {.name = "EVAL",
     .arity = -3,
     .flags = noscript | stale | skip_monitor | may_replicate | no_mandatory_keys,
     .extra_categories = cat_scripting,
     .keys = kKeysOfAnyUse,
     .group = CommandGroup::scripting,
     .routing = Routing::one_slot,
     .rank = WriteRank::remove,
     .since = "2.6.0",
     .complexity = kComplexity,
     .summary = "Runs a Lua script.",
     .arguments = kScriptArguments,
     .handler = &handle_eval},
    {.name = "EVALSHA",
     .arity = -3,
     .flags = noscript | stale | skip_monitor | may_replicate | no_mandatory_keys,
     .extra_categories = cat_scripting,
     .keys = kKeysOfKnownScript,
     .group = CommandGroup::scripting,
     .routing = Routing::one_slot,
     .rank = WriteRank::remove,
     .since = "2.6.0",
     .complexity = kComplexity,
     .summary = "Runs a cached Lua script.",
     .arguments = kSha1Arguments,
     .handler = &handle_evalsha},
    {.name = "EVAL_RO",
     .arity = -3,
     .flags = readonly | noscript | stale | skip_monitor | no_mandatory_keys,
     .extra_categories = cat_scripting,
     .keys = kKeysOfAnyRead,
     .group = CommandGroup::scripting,
     .routing = Routing::one_slot,
     .since = "7.0.0",
     .complexity = kComplexity,
     .summary = "Runs a Lua script that may not write.",
     .arguments = kScriptArguments,
     .handler = &handle_eval_ro},
    {.name = "EVALSHA_RO",
     .arity = -3,
     .flags = readonly | noscript | stale | skip_monitor | no_mandatory_keys,
     .extra_categories = cat_scripting,
     .keys = kKeysOfKnownReader,
     .group = CommandGroup::scripting,
     .routing = Routing::one_slot,
     .since = "7.0.0",
     .complexity = kComplexity,
     .summary = "Runs a cached Lua script that may not write.",
     .arguments = kSha1Arguments,
     .handler = &handle_evalsha_ro},
    {.name = "SCRIPT",
     .arity = -2,
     .group = CommandGroup::scripting,
     .since = "2.6.0",
     .complexity = "Depends on the subcommand",
     .summary = "Manages the script cache.",
     .subcommands = kScriptSubcommands},
});

}  // namespace

std::span<const CommandSpec> script_rows() { return kScriptRows; }

}  // namespace quoris::server
