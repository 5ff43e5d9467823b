// Command table rows of SENTINEL: the subcommands for service discovery and failover drills.
#include <array>

#include "admin/modules.h"
#include "admin/rows/rows.h"
#include "command/row_parts.h"
#include "sentinel/sentinel_commands.h"

namespace quoris::server {

using namespace command;  // for the flags, the categories and row_parts.h

namespace {

constexpr auto kMasterName = std::to_array<Argument>({{.name = "master-name"}});

template <void (*kHandler)(ContextOf<SentinelParts>)>
void unless_standalone(NodeContext& context) {
  if (!refuse_sentinel_as_standalone(context)) kHandler(context);
}

constexpr CommandSpec sentinel_report(std::string_view name, std::string_view since,
                                      std::string_view summary, void (*handler)(NodeContext&)) {
  CommandSpec row;
  row.name = name;
  row.arity = 2;
  row.flags = admin;
  row.group = CommandGroup::sentinel;
  row.since = since;
  row.complexity = "O(N), N being the nodes";
  row.summary = summary;
  row.node_handler = handler;
  return row;
}

constexpr CommandSpec about_master(std::string_view name, std::string_view since,
                                   std::string_view summary, void (*handler)(NodeContext&)) {
  CommandSpec row = sentinel_report(name, since, summary, handler);
  row.arity = 3;
  row.arguments = kMasterName;
  return row;
}

constexpr CommandSpec sentinel_help() {
  CommandSpec row = sentinel_report("HELP", "6.2.0", "Explains the subcommands.",
                                    &unless_standalone<handle_sentinel_help>);
  row.flags = loading | stale;
  row.complexity = "O(1)";
  return row;
}

constexpr CommandSpec sentinel_failover() {
  CommandSpec row = about_master("FAILOVER", "2.8.4", "Makes another node the master, as a drill.",
                                 &unless_standalone<handle_sentinel_failover>);
  row.flags = admin | noscript | no_multi;
  return row;
}

constexpr CommandSpec sentinel_slaves() {
  CommandSpec row = about_master("SLAVES", "2.8.0", "The old name of SENTINEL REPLICAS.",
                                 &unless_standalone<handle_sentinel_replicas>);
  row.deprecated_since = "5.0.0";
  row.replaced_by = "`SENTINEL REPLICAS`";
  return row;
}

constexpr auto kSentinelSubcommands = std::to_array<CommandSpec>({
    about_master("CKQUORUM", "2.8.4", "Checks whether a majority of the nodes is up.",
                 &unless_standalone<handle_sentinel_ckquorum>),
    sentinel_failover(),
    about_master("GET-MASTER-ADDR-BY-NAME", "2.8.4", "Returns the address of the master.",
                 &unless_standalone<handle_sentinel_get_master_address>),
    sentinel_help(),
    about_master("MASTER", "2.8.4", "Shows the master.",
                 &unless_standalone<handle_sentinel_master>),
    sentinel_report("MASTERS", "2.8.4",
                    "Shows the master under each of its names. Only on `sentinel-port`.",
                    &unless_standalone<handle_sentinel_masters>),
    sentinel_report("MYID", "6.2.0", "Returns this node's id.",
                    &unless_standalone<handle_sentinel_myid>),
    about_master("REPLICAS", "5.0.0", "Lists the live nodes other than the master as replicas.",
                 &unless_standalone<handle_sentinel_replicas>),
    about_master("SENTINELS", "2.8.4", "Lists the other live nodes as sentinels.",
                 &unless_standalone<handle_sentinel_sentinels>),
    sentinel_slaves(),
});

constexpr auto kSentinelRows = std::to_array<CommandSpec>({
    {.name = "SENTINEL",
     .arity = -2,
     .flags = admin,
     .group = CommandGroup::sentinel,
     .since = "2.8.4",
     .complexity = "Depends on the subcommand",
     .summary = "Lets Redis Sentinel clients find a live node. Available on cluster nodes.",
     .subcommands = kSentinelSubcommands},
});

}  // namespace

std::span<const CommandSpec> sentinel_rows() { return kSentinelRows; }

}  // namespace quoris::server
