// Rows of the commands that only Quoris has.
#include <array>

#include "admin/cluster/cluster_commands.h"
#include "admin/commands/admin_commands.h"
#include "admin/commands/monitoring_commands.h"
#include "admin/commands/quoris_commands.h"
#include "admin/rows/rows.h"
#include "base/consistency.h"
#include "command/row_parts.h"
#include "command/table.h"

namespace quoris::server {

using namespace command;  // a row is made of its names: flags, categories, row_parts.h

namespace {

bool runs_another(const Command& command);

// The keys of the request that begins at `at`.
bool find_inner_keys(const CommandTable& table, std::span<const std::string_view> arguments,
                     uint32_t at, std::vector<FoundKey>& keys) {
  const auto request = arguments.subspan(at);
  const Command* inner = table.find_request(request);
  if (inner == nullptr) inner = table.find_original_request(request);  // Stream::says_own_names()
  // Such a command never runs another one of its kind, so a request cannot nest the search.
  if (inner == nullptr || runs_another(*inner)) return false;
  if (!inner->arity_fits(request.size())) return false;
  const auto found = find_keys(*inner, request);
  if (!found) return false;
  for (const FoundKey& key : *found) {
    keys.push_back({.position = key.position + at, .flags = key.flags});
  }
  return true;
}

// CONSISTENCY <level> <command ...> has the keys of the command that it runs.
bool find_consistency_keys(const CommandTable& table, std::span<const std::string_view> arguments,
                           std::vector<FoundKey>& keys) {
  constexpr uint32_t kInnerAt = 2;
  if (arguments.size() <= kInnerAt || !parse_level(arguments[1])) return true;
  return find_inner_keys(table, arguments, kInnerAt, keys);
}

bool find_trace_keys(const CommandTable& table, std::span<const std::string_view> arguments,
                     std::vector<FoundKey>& keys) {
  return find_inner_keys(table, arguments, 1, keys);
}

bool runs_another(const Command& command) {
  const KeyFinder finder = command.spec->key_finder;
  return finder == &find_consistency_keys || finder == &find_trace_keys;
}

constexpr auto kInnerKeys =
    std::to_array<KeySpec>({{.notes = "The keys are those of the command that is run",
                             .flags = key_rw | key_access | key_update | key_variable_flags,
                             .begin = KeySpec::Begin::unknown,
                             .find = KeySpec::Find::unknown}});

constexpr auto kLevels = std::to_array<Argument>({
    word("any", "ANY"),
    word("one", "ONE"),
    word("quorum", "QUORUM"),
    word("all", "ALL"),
    word("strong", "STRONG"),
});

constexpr auto kOneRequest = std::to_array<Argument>({
    {.name = "command"},
    {.name = "argument", .flags = Argument::optional | Argument::multiple},
});

constexpr auto kBothLevels = std::to_array<Argument>({
    {.name = "level", .type = ArgumentType::oneof, .arguments = kLevels},
    {.name = "request",
     .type = ArgumentType::block,
     .flags = Argument::optional,
     .arguments = kOneRequest},
});

constexpr auto kEachLevel = std::to_array<Argument>({
    {.name = "read",
     .type = ArgumentType::oneof,
     .token = "READ",
     .flags = Argument::optional,
     .arguments = kLevels},
    {.name = "write",
     .type = ArgumentType::oneof,
     .token = "WRITE",
     .flags = Argument::optional,
     .arguments = kLevels},
});

constexpr auto kOrders =
    std::array{word("strict", "STRICT"), word("relaxed", "RELAXED"), word("default", "DEFAULT")};

constexpr auto kOrder = std::to_array<Argument>({
    word("order", "ORDER"),
    {.name = "kind",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kOrders},
});

constexpr auto kConsistencyForms = std::to_array<Argument>({
    {.name = "both", .type = ArgumentType::block, .arguments = kBothLevels},
    {.name = "each", .type = ArgumentType::block, .arguments = kEachLevel},
    {.name = "order", .type = ArgumentType::block, .arguments = kOrder},
});

constexpr auto kConsistencyArguments = std::to_array<Argument>({
    {.name = "levels",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kConsistencyForms},
});

constexpr auto kNodesArguments = std::array{optional_word("full", "FULL")};

// The key is looked at, not looked up: nobody needs a right to it, and it routes nothing.
constexpr auto kRingArguments =
    std::to_array<Argument>({{.name = "key", .token = "KEY", .flags = Argument::optional}});

constexpr auto kDelayOptions = std::to_array<Argument>({
    {.name = "milliseconds", .type = ArgumentType::integer, .token = "DELAY"},
    {.name = "jitter", .type = ArgumentType::integer, .flags = Argument::optional},
    {.name = "which", .flags = Argument::optional | Argument::multiple},
});

constexpr auto kDropOptions = std::to_array<Argument>({
    {.name = "percent", .type = ArgumentType::floating, .token = "DROP"},
    {.name = "which", .flags = Argument::optional | Argument::multiple},
});

constexpr auto kDuplicateOptions = std::to_array<Argument>({
    {.name = "percent", .type = ArgumentType::floating, .token = "DUPLICATE"},
    {.name = "which", .flags = Argument::optional | Argument::multiple},
});

constexpr auto kFaultForms = std::to_array<Argument>({
    word("enable", "ENABLE"),
    word("disable", "DISABLE"),
    {.name = "delay", .type = ArgumentType::block, .arguments = kDelayOptions},
    {.name = "drop", .type = ArgumentType::block, .arguments = kDropOptions},
    {.name = "duplicate", .type = ArgumentType::block, .arguments = kDuplicateOptions},
    {.name = "which", .token = "PARTITION", .flags = Argument::multiple},
    {.name = "key", .token = "CORRUPT"},
    word("fail", "FAIL"),
    word("recover", "RECOVER"),
    word("clear", "CLEAR"),
    word("status", "STATUS"),
    word("help", "HELP"),
});

constexpr auto kFaultArguments = std::to_array<Argument>(
    {{.name = "action", .type = ArgumentType::oneof, .arguments = kFaultForms}});

constexpr auto kHotKeysArguments = std::to_array<Argument>({
    {.name = "count", .type = ArgumentType::integer, .flags = Argument::optional},
    optional_word("full", "FULL"),
});

constexpr auto kStatusReports = std::to_array<Argument>(
    {word("history", "HISTORY"), word("disks", "DISKS"), word("keys", "KEYS")});
constexpr auto kStatusArguments = std::to_array<Argument>({
    {.name = "report",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kStatusReports},
});

constexpr auto kCountArgument = std::to_array<Argument>({
    {.name = "count", .type = ArgumentType::integer, .flags = Argument::optional},
});

constexpr auto kConflictsSubcommands = std::to_array<CommandSpec>({
    {.name = "GET",
     .arity = -2,
     .flags = admin | loading | stale,
     .tips = kNondeterministicTips,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(N), N being the conflicts shown",
     .summary = "Lists writes that lost to newer ones, each with the write that won.",
     .arguments = kCountArgument,
     .node_handler = &handle_conflicts_get},
    {.name = "HELP",
     .arity = 2,
     .flags = loading | stale,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(1)",
     .summary = "Explains the subcommands.",
     .node_handler = &handle_conflicts_help},
    {.name = "LEN",
     .arity = 2,
     .flags = admin | loading | stale,
     .tips = kNondeterministicTips,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(1)",
     .summary = "Counts the conflicts that GET can show.",
     .node_handler = &handle_conflicts_len},
    {.name = "RESET",
     .arity = 2,
     .flags = admin | loading | stale,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(N), N being the conflicts",
     .summary = "Clears the conflict log.",
     .node_handler = &handle_conflicts_reset},
});

constexpr auto kPartitionArgument = std::to_array<Argument>({
    {.name = "partition", .type = ArgumentType::integer, .flags = Argument::optional},
});

constexpr auto kRepairSubcommands = std::to_array<CommandSpec>({
    {.name = "HELP",
     .arity = 2,
     .flags = loading | stale,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(1)",
     .summary = "Explains the subcommands.",
     .node_handler = &handle_repair_help},
    {.name = "NOW",
     .arity = -2,
     .flags = admin | stale,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(N), N being the partitions",
     .summary =
         "Starts anti-entropy for the partitions that this node leads, and checks its files.",
     .arguments = kPartitionArgument,
     .node_handler = &handle_repair_now},
    {.name = "PAUSE",
     .arity = 2,
     .flags = admin | loading | stale,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(1)",
     .summary = "Pauses periodic anti-entropy until RESUME.",
     .node_handler = &handle_repair_pause},
    {.name = "RESUME",
     .arity = 2,
     .flags = admin | loading | stale,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(1)",
     .summary = "Resumes periodic anti-entropy.",
     .node_handler = &handle_repair_resume},
    {.name = "STATUS",
     .arity = 2,
     .flags = admin | loading | stale,
     .tips = kNondeterministicTips,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(1)",
     .summary = "Shows how many replicas on this node were compared, and how many differed.",
     .node_handler = &handle_repair_status},
});
constexpr auto kWaitconvergedArguments =
    std::to_array<Argument>({{.name = "milliseconds", .type = ArgumentType::integer}});

// `since` names releases of Quoris here.
constexpr auto kQuorisRows = std::to_array<CommandSpec>({
    {.name = "NODES",
     .arity = -1,
     .flags = loading | stale,
     .extra_categories = cat_connection,
     .tips = kNondeterministicTips,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(N), N being the nodes; FULL also by the partitions",
     .summary = "Lists the members as a table, or all details of each node as a map.",
     .arguments = kNodesArguments,
     .node_handler = &handle_nodes},
    {.name = "RING",
     .arity = -1,
     .flags = loading | stale,
     .extra_categories = cat_connection,
     .tips = kNondeterministicTips,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(N), N being nodes times partitions; O(1) with KEY",
     .summary = "Shows how much each node holds as a table, or where a key lives as a map.",
     .arguments = kRingArguments,
     .node_handler = &handle_ring},
    {.name = "CONFLICTS",
     .arity = -2,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "Depends on the subcommand",
     .summary = "Shows acknowledged writes that lost to newer ones.",
     .subcommands = kConflictsSubcommands},
    {.name = "REPAIR",
     .arity = -2,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "Depends on the subcommand",
     .summary = "Controls anti-entropy, which compares replicas and repairs those that differ.",
     .subcommands = kRepairSubcommands},
    {.name = "EXPLAIN",
     .arity = 2,
     .flags = noscript | stale | no_multi,
     .extra_categories = cat_connection,
     .keys = kKeyLooked,
     .tips = kNondeterministicTips,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(1) on each node that has a replica of the key",
     .summary = "Shows where a key belongs, and the state of each of its replicas.",
     .arguments = kKeyArgument,
     .node_handler = &handle_explain},
    {.name = "HOTKEYS",
     .arity = -1,
     .flags = admin | noscript | loading | stale | no_multi,
     .tips = kNondeterministicTips,
     .group = CommandGroup::server,
     .since = "0.1.0",
     .complexity = "O(N) on each node, N being the keys that it counts: at most 1536",
     .summary = "Shows the most used keys of the last minute, on all nodes.",
     .arguments = kHotKeysArguments,
     .node_handler = &handle_hotkeys},
    {.name = "TRACE",
     .arity = -2,
     .flags = noscript | loading | stale | may_replicate | no_mandatory_keys | no_multi | traces,
     .extra_categories = cat_connection,
     .keys = kInnerKeys,
     .tips = kNondeterministicTips,
     .group = CommandGroup::server,
     .since = "0.1.0",
     .complexity = "Depends on the command it runs",
     .summary = "Runs one command on keys, and shows where its time went: nodes, log, replicas.",
     .arguments = kOneRequest,
     .key_finder = &find_trace_keys,
     .node_handler = &handle_trace},
    {.name = "FAULT",
     .arity = -2,
     .flags = admin | noscript | loading | stale,
     .tips = kNondeterministicTips,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(N), N being the nodes",
     .summary = "Injects faults into links between nodes or into a value, and shows their effect.",
     .arguments = kFaultArguments,
     .guard = Guard::fault,
     .node_handler = &handle_fault},
    {.name = "METRICS",
     .arity = 1,
     .flags = admin | noscript | loading | stale | allow_busy | skip_slowlog,  // asked all the time
     .tips = kNodeReportTips,
     .group = CommandGroup::server,
     .since = "0.1.0",
     .complexity = "O(N), N being the partitions and the commands that have run",
     .summary = "Shows this node's metrics in the text format of Prometheus.",
     .node_handler = &handle_metrics},
    {.name = "STATUS",
     .arity = -1,
     .flags = admin | noscript | loading | stale | allow_busy | skip_slowlog,  // asked all the time
     .tips = kNodeReportTips,
     .group = CommandGroup::server,
     .since = "0.1.0",
     .complexity = "O(N), N being the partitions",
     .summary =
         "Shows the node's and the cluster's state, history, disk use or key counts as JSON.",
     .arguments = kStatusArguments,
     .node_handler = &handle_status},
    {.name = "WAITCONVERGED",
     .arity = 2,
     .flags = noscript | no_multi,
     .extra_categories = cat_connection,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(N), N being the partitions",
     .summary = "Waits until every replica has all earlier writes. Returns 1, or 0 on timeout.",
     .arguments = kWaitconvergedArguments,
     .node_handler = &handle_waitconverged},
    {.name = "CONSISTENCY",
     .arity = -1,
     .flags = noscript | loading | stale | may_replicate | no_mandatory_keys | sets_levels,
     .extra_categories = cat_connection,
     .keys = kInnerKeys,
     .group = CommandGroup::connection,
     .since = "0.1.0",
     .complexity = "O(1), or that of the command it runs",
     .summary = "Shows or sets this connection's consistency levels or order, or runs a command at "
                "a level.",
     .arguments = kConsistencyArguments,
     .key_finder = &find_consistency_keys,
     .node_handler = &handle_consistency},
});

}  // namespace

std::span<const CommandSpec> quoris_rows() { return kQuorisRows; }

}  // namespace quoris::server
