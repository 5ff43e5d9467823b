// Command table rows of CLUSTER, and of the other commands that Redis Cluster clients send.
//
// Flags, arities and arguments match Redis even for unsupported subcommands, so that a client gets
// the server's explanation instead of failing in its own parser. Only FAILOVER's arguments differ.
#include <array>

#include "admin/cluster/cluster_commands.h"
#include "admin/modules.h"
#include "admin/rows/rows.h"
#include "command/row_parts.h"
#include "config/cluster_config.h"

namespace quoris::server {

using namespace command;  // for the flags, the categories and row_parts.h

namespace {

constexpr auto kSlotArgument =
    std::to_array<Argument>({{.name = "slot", .type = ArgumentType::integer}});

constexpr auto kSlotsArgument = std::to_array<Argument>(
    {{.name = "slot", .type = ArgumentType::integer, .flags = Argument::multiple}});

constexpr auto kSlotRange = std::to_array<Argument>({
    {.name = "start-slot", .type = ArgumentType::integer},
    {.name = "end-slot", .type = ArgumentType::integer},
});

constexpr auto kSlotRangesArgument = std::to_array<Argument>({{.name = "start-slot_end-slot",
                                                               .type = ArgumentType::block,
                                                               .flags = Argument::multiple,
                                                               .arguments = kSlotRange}});

constexpr auto kSlotAndCount = std::to_array<Argument>({
    {.name = "slot", .type = ArgumentType::integer},
    {.name = "count", .type = ArgumentType::integer},
});

// This argument is not declared as a key, because it is never looked up.
constexpr auto kKeyText = std::to_array<Argument>({{.name = "key"}});

constexpr auto kNodeIdArgument = std::to_array<Argument>({{.name = "node-id"}});

constexpr auto kEpochArgument =
    std::to_array<Argument>({{.name = "config-epoch", .type = ArgumentType::integer}});

constexpr auto kMeetHistory = std::to_array<HistoryNote>({
    {"4.0.0", "Takes the port of the bus."},
});

constexpr auto kMeetArguments = std::to_array<Argument>({
    {.name = "ip"},
    {.name = "port", .type = ArgumentType::integer},
    {.name = "cluster_bus_port",
     .type = ArgumentType::integer,
     .since = "4.0.0",
     .flags = Argument::optional},
});

constexpr auto kHardOrSoft = std::array{word("hard", "HARD"), word("soft", "SOFT")};

constexpr auto kResetArguments = std::to_array<Argument>({{.name = "hard_soft",
                                                           .type = ArgumentType::oneof,
                                                           .flags = Argument::optional,
                                                           .arguments = kHardOrSoft}});

constexpr auto kSetslotForms = std::to_array<Argument>({
    {.name = "node-id", .token = "IMPORTING"},
    {.name = "node-id", .token = "MIGRATING"},
    {.name = "node-id", .token = "NODE"},
    word("stable", "STABLE"),
});

constexpr auto kSetslotArguments = std::to_array<Argument>({
    {.name = "slot", .type = ArgumentType::integer},
    {.name = "subcommand", .type = ArgumentType::oneof, .arguments = kSetslotForms},
});

constexpr auto kSlotsHistory = std::to_array<HistoryNote>({
    {"4.0.0", "Rows have the nodes' ids."},
    {"7.0.0", "Rows have a map of other addresses."},
});

// From redis.io's page of Redis 8.2.
constexpr auto kAscDesc = std::array{word("asc", "ASC"), word("desc", "DESC")};

constexpr auto kSlotStatsOrder = std::to_array<Argument>({
    {.name = "metric"},
    {.name = "limit", .type = ArgumentType::integer, .token = "LIMIT", .flags = Argument::optional},
    {.name = "order",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kAscDesc},
});

constexpr auto kSlotStatsFilters = std::to_array<Argument>({
    {.name = "slotsrange",
     .type = ArgumentType::block,
     .token = "SLOTSRANGE",
     .arguments = kSlotRange},
    {.name = "orderby",
     .type = ArgumentType::block,
     .token = "ORDERBY",
     .arguments = kSlotStatsOrder},
});

constexpr auto kSlotStatsArguments = std::to_array<Argument>(
    {{.name = "filter", .type = ArgumentType::oneof, .arguments = kSlotStatsFilters}});

constexpr auto kSlotStatsTips = std::array{kNondeterministic, kAllShards};

// --- Quoris extensions --------------------------------------------------------------------------

constexpr auto kRemoveArguments = std::to_array<Argument>({
    {.name = "node"},
    {.name = "force",
     .type = ArgumentType::pure_token,
     .token = "FORCE",
     .flags = Argument::optional},
});

constexpr auto kOptionalNode =
    std::to_array<Argument>({{.name = "node", .flags = Argument::optional}});

constexpr auto kHostAndPort = std::to_array<Argument>({
    {.name = "host"},
    {.name = "port", .type = ArgumentType::integer},
});

constexpr auto kJoinForms = std::to_array<Argument>({
    {.name = "host:port"},
    {.name = "address", .type = ArgumentType::block, .arguments = kHostAndPort},
});

constexpr auto kJoinArguments = std::to_array<Argument>({{.name = "member",
                                                          .type = ArgumentType::oneof,
                                                          .flags = Argument::optional,
                                                          .arguments = kJoinForms}});

constexpr auto kJoinChange = std::to_array<Argument>({
    word("join", "JOIN"),
    {.name = "node"},
});

constexpr auto kLeaveChange = std::to_array<Argument>({
    word("leave", "LEAVE"),
    {.name = "node"},
});

constexpr auto kRemoveChange = std::to_array<Argument>({
    word("remove", "REMOVE"),
    {.name = "node"},
});

constexpr auto kWeightChange = std::to_array<Argument>({
    word("weight", "WEIGHT"),
    {.name = "node"},
    {.name = "weight", .type = ArgumentType::integer},
});

constexpr auto kRackChange = std::to_array<Argument>({
    word("rack", "RACK"),
    {.name = "node"},
    {.name = "rack"},
});

constexpr auto kSplitChange = std::to_array<Argument>({
    word("split", "SPLIT"),
    {.name = "seconds",
     .type = ArgumentType::integer,
     .token = "SAMPLE",
     .flags = Argument::optional},
});

constexpr auto kPlanChanges = std::to_array<Argument>({
    {.name = "join", .type = ArgumentType::block, .arguments = kJoinChange},
    {.name = "leave", .type = ArgumentType::block, .arguments = kLeaveChange},
    {.name = "remove", .type = ArgumentType::block, .arguments = kRemoveChange},
    {.name = "weight", .type = ArgumentType::block, .arguments = kWeightChange},
    {.name = "rack", .type = ArgumentType::block, .arguments = kRackChange},
    {.name = "factor", .type = ArgumentType::integer, .token = "REPLICATION-FACTOR"},
    {.name = "split", .type = ArgumentType::block, .arguments = kSplitChange},
});

constexpr auto kPlanArguments =
    std::to_array<Argument>({{.name = "change",
                              .type = ArgumentType::oneof,
                              .flags = Argument::optional | Argument::multiple,
                              .arguments = kPlanChanges}});

constexpr auto kPauseOrResume = std::array{word("pause", "PAUSE"), word("resume", "RESUME")};

constexpr auto kMovesArguments = std::to_array<Argument>(
    {{.name = "what", .type = ArgumentType::oneof, .arguments = kPauseOrResume}});

constexpr auto kNameAndValue = std::to_array<Argument>({{.name = "name"}, {.name = "value"}});

constexpr auto kClusterConfigActions = std::to_array<Argument>({
    {.name = "setting",
     .type = ArgumentType::block,
     .token = "SET",
     .flags = Argument::multiple,
     .arguments = kNameAndValue},
    {.name = "local-setting",
     .type = ArgumentType::block,
     .token = "LOCAL",
     .flags = Argument::multiple,
     .arguments = kNameAndValue},
    {.name = "name", .token = "UNSET", .flags = Argument::multiple},
    {.name = "pattern", .token = "GET", .flags = Argument::multiple},
    word("help", "HELP"),
});

constexpr auto kClusterConfigArguments = std::to_array<Argument>(
    {{.name = "action", .type = ArgumentType::oneof, .arguments = kClusterConfigActions}});

constexpr uint32_t kChanges = admin | stale | no_async_loading;

// Returns the row of an unsupported Redis subcommand, whose error names the alternative.
constexpr CommandSpec not_ours(std::string_view name, int16_t arity,
                               std::span<const Argument> arguments, std::string_view since) {
  CommandSpec row;
  row.name = name;
  row.arity = arity;
  row.flags = kChanges;
  row.group = CommandGroup::cluster;
  row.since = since;
  row.complexity = "O(1)";
  row.summary = "Not supported: the error names the alternative.";
  row.arguments = arguments;
  row.node_handler = &handle_cluster_not_ours;
  return row;
}

constexpr CommandSpec not_ours_report(std::string_view name, std::span<const Argument> arguments,
                                      std::string_view since) {
  CommandSpec row = not_ours(name, 3, arguments, since);
  row.flags = admin | stale;
  row.tips = kNondeterministicTips;
  return row;
}

constexpr CommandSpec bumpepoch() {
  CommandSpec row = not_ours("BUMPEPOCH", 2, {}, "3.0.0");
  row.tips = kNondeterministicTips;
  return row;
}

constexpr CommandSpec meet() {
  CommandSpec row = not_ours("MEET", -4, kMeetArguments, "3.0.0");
  row.history = kMeetHistory;
  return row;
}

constexpr CommandSpec reset() {
  CommandSpec row = not_ours("RESET", -2, kResetArguments, "3.0.0");
  row.flags = admin | noscript | stale;
  return row;
}

constexpr CommandSpec replicas_report(std::string_view name, std::string_view since) {
  CommandSpec row = not_ours_report(name, kNodeIdArgument, since);
  row.summary = "Lists the master's replicas, where cluster-client-mode is any.";
  row.node_handler = &handle_cluster_replicas;
  return row;
}

constexpr CommandSpec slaves() {
  CommandSpec row = replicas_report("SLAVES", "3.0.0");
  row.deprecated_since = "5.0.0";
  row.replaced_by = "`CLUSTER REPLICAS`";
  return row;
}

// Returns the row of a read-only subcommand, which is refused while data is loading.
constexpr CommandSpec report(std::string_view name, std::string_view summary,
                             void (*handler)(NodeContext&)) {
  CommandSpec row;
  row.name = name;
  row.arity = 2;
  row.flags = stale;
  row.tips = kNondeterministicTips;
  row.group = CommandGroup::cluster;
  row.since = "3.0.0";
  row.complexity = "O(N), N being the nodes";
  row.summary = summary;
  row.node_handler = handler;
  return row;
}

constexpr CommandSpec slots() {
  CommandSpec row = report("SLOTS", "Lists slot ranges with their primaries and replicas.",
                           &handle_cluster_slots);
  row.complexity = "O(N), N being the partitions; kept until the map changes";
  row.deprecated_since = "7.0.0";
  row.replaced_by = "`CLUSTER SHARDS`";
  row.history = kSlotsHistory;
  return row;
}

constexpr CommandSpec rebalance() {
  return {.name = "REBALANCE",
          .arity = 3,
          .flags = kChanges | noscript | no_multi,
          .group = CommandGroup::cluster,
          .since = "0.2.0",
          .complexity = "O(1); replies once the change is committed",
          .summary = "Pauses or resumes the rebalancing of partitions.",
          .arguments = kMovesArguments,
          .node_handler = &handle_cluster_moves};
}

constexpr CommandSpec plan() {
  CommandSpec row =
      report("PLAN", "Shows current or proposed rebalancing and its estimated duration.",
             &handle_cluster_plan);
  row.arity = -2;
  row.arguments = kPlanArguments;
  row.since = "0.1.0";
  row.complexity = "O(N), N being the partitions times the nodes";
  return row;
}

constexpr CommandSpec since_7(CommandSpec row) {
  row.since = "7.0.0";
  return row;
}

constexpr auto kClusterSubcommands = std::to_array<CommandSpec>({
    {.name = "ACKNOWLEDGE",
     .arity = 2,
     .flags = kChanges | noscript | no_multi,
     .group = CommandGroup::cluster,
     .since = "0.6.0",
     .complexity = "O(N), N being the partitions; replies once the change is committed",
     .summary = "Ends the report of a possible loss of acknowledged writes.",
     .node_handler = &handle_cluster_acknowledge},
    not_ours("ADDSLOTS", -3, kSlotsArgument, "3.0.0"),
    not_ours("ADDSLOTSRANGE", -4, kSlotRangesArgument, "7.0.0"),
    bumpepoch(),
    {.name = "CANCEL",
     .arity = 2,
     .flags = kChanges | noscript | no_multi,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(N), N being the partitions; replies once the change is committed",
     .summary = "Cancels pending topology changes: LEAVE, weights, racks, replication factor.",
     .node_handler = &handle_cluster_cancel},
    {.name = "CONFIG",
     .arity = -3,
     .flags = kChanges | noscript | no_multi,
     .group = CommandGroup::cluster,
     .since = "0.2.0",
     .complexity = "O(N), N being the nodes; replies once all live nodes have the change",
     .summary = "Changes settings on all nodes or only on this one, or lists those of all nodes.",
     .arguments = kClusterConfigArguments,
     .node_handler = &narrowed<handle_cluster_config>},
    not_ours_report("COUNT-FAILURE-REPORTS", kNodeIdArgument, "3.0.0"),
    {.name = "COUNTKEYSINSLOT",
     .arity = 3,
     .flags = stale,
     .group = CommandGroup::cluster,
     .since = "3.0.0",
     .complexity = "O(N), N being the keys of this node",
     .summary = "Counts this node's own keys in a slot.",
     .arguments = kSlotArgument,
     .node_handler = &handle_cluster_countkeysinslot},
    not_ours("DELSLOTS", -3, kSlotsArgument, "3.0.0"),
    not_ours("DELSLOTSRANGE", -4, kSlotRangesArgument, "7.0.0"),
    {.name = "FAILOVER",
     .arity = -2,
     .flags = kChanges,
     .group = CommandGroup::cluster,
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Transfers Raft leadership from this node to the given voter, or to the best one.",
     .arguments = kOptionalNode,
     .node_handler = &handle_cluster_failover},
    not_ours("FLUSHSLOTS", 2, {}, "3.0.0"),
    not_ours("FORGET", 3, kNodeIdArgument, "3.0.0"),
    {.name = "GETKEYSINSLOT",
     .arity = 4,
     .flags = stale,
     .tips = kNondeterministicTips,
     .group = CommandGroup::cluster,
     .since = "3.0.0",
     .complexity = "O(N), N being the keys of this node",
     .summary = "Lists a limited number of this node's own keys in a slot.",
     .arguments = kSlotAndCount,
     .node_handler = &handle_cluster_getkeysinslot},
    {.name = "HELP",
     .arity = 2,
     .flags = loading | stale,
     .group = CommandGroup::cluster,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Explains the subcommands.",
     .node_handler = &handle_cluster_help},
    report("INFO", "Shows the cluster's state, as this node sees it.", &handle_cluster_info),
    {.name = "JOIN",
     .arity = -2,
     .flags = kChanges | noscript | no_multi,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(1); cancelling LEAVE replies once the change is committed",
     .summary = "Joins a cluster through one of its members, or cancels LEAVE.",
     .arguments = kJoinArguments,
     .node_handler = &handle_cluster_join},
    {.name = "KEYSLOT",
     .arity = 3,
     .flags = stale,
     .group = CommandGroup::cluster,
     .since = "3.0.0",
     .complexity = "O(N), N being the bytes of the key",
     .summary = "Returns the slot of a key.",
     .arguments = kKeyText,
     .node_handler = &handle_cluster_keyslot},
    {.name = "LEAVE",
     .arity = -2,
     .flags = kChanges | noscript | no_multi,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(1); replies once the change is committed",
     .summary = "Decommissions this node or another, after moving its replicas.",
     .arguments = kOptionalNode,
     .node_handler = &handle_cluster_leave},
    since_7(report("LINKS", "Lists the open connections with other nodes.", &handle_cluster_links)),
    meet(),
    {.name = "MYID",
     .arity = 2,
     .flags = stale,
     .group = CommandGroup::cluster,
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Returns this node's id.",
     .node_handler = &handle_cluster_myid},
    {.name = "MYSHARDID",
     .arity = 2,
     .flags = stale,
     .tips = kNondeterministicTips,
     .group = CommandGroup::cluster,
     .since = "7.2.0",
     .complexity = "O(1)",
     .summary = "Returns the id of the shard in CLUSTER SHARDS that this node belongs to.",
     .node_handler = &handle_cluster_myshardid},
    report("NODES", "Lists the nodes with their slots, a line each.", &handle_cluster_nodes),
    plan(),
    rebalance(),
    {.name = "REMOVE",
     .arity = -3,
     .flags = kChanges | noscript | no_multi,
     .group = CommandGroup::cluster,
     .since = "0.1.0",
     .complexity = "O(1); replies once the change is committed",
     .summary = "Removes a node that is down. If that may lose data, it needs FORCE.",
     .arguments = kRemoveArguments,
     .node_handler = &handle_cluster_remove},
    replicas_report("REPLICAS", "5.0.0"),
    not_ours("REPLICATE", 3, kNodeIdArgument, "3.0.0"),
    reset(),
    not_ours("SAVECONFIG", 2, {}, "3.0.0"),
    not_ours("SET-CONFIG-EPOCH", 3, kEpochArgument, "3.0.0"),
    not_ours("SETSLOT", -4, kSetslotArguments, "3.0.0"),
    since_7(
        report("SHARDS", "Lists the shards with their slots and nodes.", &handle_cluster_shards)),
    slaves(),
    {.name = "SLOT-STATS",
     .arity = -4,
     .flags = loading | stale,
     .tips = kSlotStatsTips,
     .group = CommandGroup::cluster,
     .since = "8.2.0",
     .complexity = "O(N), N being the keys of this node",
     .summary = "Counts the keys of slots that this node is primary of.",
     .arguments = kSlotStatsArguments,
     .node_handler = &handle_cluster_slot_stats},
    slots(),
    {.name = "SPLIT",
     .arity = 2,
     .flags = kChanges | noscript | no_multi,
     .group = CommandGroup::cluster,
     .since = "0.4.0",
     .complexity = "O(N), N being the keys; replies once the split is committed",
     .summary = "Splits the cluster's one partition into 512, so that the data can spread over "
                "more nodes.",
     .node_handler = &handle_cluster_split},
});

constexpr auto kClusterRows = std::to_array<CommandSpec>({
    {.name = "CLUSTER",
     .arity = -2,
     .group = CommandGroup::cluster,
     .since = "3.0.0",
     .complexity = "Depends on the subcommand",
     .summary = "Shows the cluster's state and changes its membership.",
     .subcommands = kClusterSubcommands},
    {.name = "ASKING",
     .arity = 1,
     .flags = fast,
     .extra_categories = cat_connection,
     .group = CommandGroup::cluster,
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Lets any node serve this connection, even in client mode slots.",
     .node_handler = &handle_asking},
    {.name = "READONLY",
     .arity = 1,
     .flags = loading | stale | fast,
     .extra_categories = cat_connection,
     .group = CommandGroup::cluster,
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Lets a cluster client read from this node's replicas, without a redirect.",
     .node_handler = &handle_cluster_mode},
    {.name = "READWRITE",
     .arity = 1,
     .flags = loading | stale | fast,
     .extra_categories = cat_connection,
     .group = CommandGroup::cluster,
     .since = "3.0.0",
     .complexity = "O(1)",
     .summary = "Cancels READONLY.",
     .node_handler = &handle_cluster_mode},
});

}  // namespace

std::span<const CommandSpec> cluster_rows() { return kClusterRows; }

}  // namespace quoris::server
