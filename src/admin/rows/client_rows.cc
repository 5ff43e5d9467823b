// Rows of CLIENT and its subcommands.
#include <array>

#include "admin/commands/client_commands.h"
#include "admin/commands/tracking_commands.h"
#include "admin/rows/rows.h"
#include "command/row_parts.h"

namespace quoris::server {

using namespace command;  // a row is made of its names: flags, categories, row_parts.h

namespace {

constexpr auto kClientListHistory = std::to_array<HistoryNote>({
    {"2.8.12", "Lines begin with the field `id`."},
    {"5.0.0", "`TYPE` picks connections of one kind."},
    {"6.0.0", "Lines show the field `user`."},
    {"6.2.0",
     "Lines show `argv-mem`, `tot-mem`, `laddr` and `redir`; `ID` selects connections by id."},
    {"7.0.0", "Lines show `resp`, `multi-mem`, `rbs` and `rbp`."},
    {"7.0.3", "Lines show the field `ssub`."},
});

constexpr auto kClientListNormalMasterReplicaPubsub = std::to_array<Argument>({
    word("normal", "NORMAL"),
    word("master", "MASTER"),
    word("replica", "REPLICA"),
    word("pubsub", "PUBSUB"),
});

constexpr Argument client_filter(std::string_view name, std::string_view token,
                                 ArgumentType type = ArgumentType::string) {
  return {.name = name, .type = type, .token = token, .flags = Argument::optional};
}

constexpr auto kClientListArguments = std::to_array<Argument>({
    {.name = "normal_master_replica_pubsub",
     .type = ArgumentType::oneof,
     .token = "TYPE",
     .since = "5.0.0",
     .flags = Argument::optional,
     .arguments = kClientListNormalMasterReplicaPubsub},
    {.name = "client-id",
     .type = ArgumentType::integer,
     .token = "ID",
     .since = "6.2.0",
     .flags = Argument::optional | Argument::multiple},
    // From Valkey 8.1 and 9.0.
    client_filter("username", "USER"),
    client_filter("ip:port", "ADDR"),
    client_filter("ip:port", "LADDR"),
    client_filter("yes/no", "SKIPME"),
    client_filter("maxage", "MAXAGE", ArgumentType::integer),
    client_filter("idle", "IDLE", ArgumentType::integer),
    client_filter("name", "NAME"),
    client_filter("lib-name", "LIB-NAME"),
    client_filter("lib-ver", "LIB-VER"),
    client_filter("flags", "FLAGS"),
    client_filter("db", "DB", ArgumentType::integer),
    client_filter("ip", "IP"),
    client_filter("capa", "CAPA"),
});

constexpr auto kClientKillHistory = std::to_array<HistoryNote>({
    {"2.8.12", "Filters can be given and combined."},
    {"2.8.12", "Filter `ID`."},
    {"3.2.0", "`TYPE` knows `master`."},
    {"5.0.0", "`TYPE` says `replica`; `slave` keeps working."},
    {"6.2.0", "Filter `LADDR`."},
});

constexpr auto kClientKillFilterNewFormatNormalMasterSlavePubsub = std::to_array<Argument>({
    word("normal", "NORMAL"),
    word("master", "MASTER", "3.2.0"),
    word("slave", "SLAVE"),
    word("replica", "REPLICA", "5.0.0"),
    word("pubsub", "PUBSUB"),
});

constexpr auto kClientKillFilterNewFormat = std::to_array<Argument>({
    {.name = "client-id",
     .type = ArgumentType::integer,
     .token = "ID",
     .since = "2.8.12",
     .flags = Argument::optional | Argument::multiple},
    {.name = "normal_master_slave_pubsub",
     .type = ArgumentType::oneof,
     .token = "TYPE",
     .since = "2.8.12",
     .flags = Argument::optional,
     .arguments = kClientKillFilterNewFormatNormalMasterSlavePubsub},
    {.name = "username", .token = "USER", .flags = Argument::optional},
    {.name = "ip:port", .token = "ADDR", .flags = Argument::optional},
    {.name = "ip:port", .token = "LADDR", .since = "6.2.0", .flags = Argument::optional},
    {.name = "yes/no", .token = "SKIPME", .flags = Argument::optional},
    {.name = "maxage",
     .type = ArgumentType::integer,
     .token = "MAXAGE",
     .since = "7.4.0",
     .flags = Argument::optional},
    // From Valkey 9.0.
    {.name = "idle", .type = ArgumentType::integer, .token = "IDLE", .flags = Argument::optional},
    {.name = "name", .token = "NAME", .flags = Argument::optional},
    {.name = "lib-name", .token = "LIB-NAME", .flags = Argument::optional},
    {.name = "lib-ver", .token = "LIB-VER", .flags = Argument::optional},
    {.name = "flags", .token = "FLAGS", .flags = Argument::optional},
    {.name = "db", .type = ArgumentType::integer, .token = "DB", .flags = Argument::optional},
    {.name = "ip", .token = "IP", .flags = Argument::optional},
    client_filter("capa", "CAPA"),
});

constexpr auto kClientKillFilter = std::to_array<Argument>({
    {.name = "ip:port", .deprecated_since = "2.8.12"},
    {.name = "new-format",
     .type = ArgumentType::oneof,
     .flags = Argument::multiple,
     .arguments = kClientKillFilterNewFormat},
});

constexpr auto kClientKillArguments = std::to_array<Argument>({
    {.name = "filter", .type = ArgumentType::oneof, .arguments = kClientKillFilter},
});

constexpr auto kClientSetnameArguments = std::to_array<Argument>({
    {.name = "connection-name"},
});

constexpr auto kClientSetinfoAttr = std::to_array<Argument>({
    {.name = "libname", .token = "lib-name"},
    {.name = "libver", .token = "lib-ver"},
});

constexpr auto kClientSetinfoArguments = std::to_array<Argument>({
    {.name = "attr", .type = ArgumentType::oneof, .arguments = kClientSetinfoAttr},
});

constexpr auto kClientCapaArguments = std::to_array<Argument>({
    {.name = "capability", .flags = Argument::multiple},
});

constexpr auto kClientCachingMode = std::to_array<Argument>({
    word("yes", "YES"),
    word("no", "NO"),
});

constexpr auto kClientCachingArguments = std::to_array<Argument>({
    {.name = "mode", .type = ArgumentType::oneof, .arguments = kClientCachingMode},
});

constexpr auto kClientTrackingArguments = std::to_array<Argument>({
    {.name = "status", .type = ArgumentType::oneof, .arguments = kOnOff},
    {.name = "client-id",
     .type = ArgumentType::integer,
     .token = "REDIRECT",
     .flags = Argument::optional},
    {.name = "prefix",
     .token = "PREFIX",
     .flags = Argument::optional | Argument::multiple | Argument::multiple_token},
    optional_word("bcast", "BCAST"),
    optional_word("optin", "OPTIN"),
    optional_word("optout", "OPTOUT"),
    optional_word("noloop", "NOLOOP"),
});

constexpr auto kClientPauseHistory = std::to_array<HistoryNote>({
    {"6.2.0", "A mode can be given: `WRITE` or `ALL`."},
});

constexpr auto kClientPauseMode = std::to_array<Argument>({
    word("write", "WRITE"),
    word("all", "ALL"),
});

constexpr auto kClientPauseArguments = std::to_array<Argument>({
    {.name = "timeout", .type = ArgumentType::integer},
    {.name = "mode",
     .type = ArgumentType::oneof,
     .since = "6.2.0",
     .flags = Argument::optional,
     .arguments = kClientPauseMode},
});

constexpr auto kClientReplyOnOffSkip = std::to_array<Argument>({
    word("on", "ON"),
    word("off", "OFF"),
    word("skip", "SKIP"),
});

constexpr auto kClientReplyArguments = std::to_array<Argument>({
    {.name = "on_off_skip", .type = ArgumentType::oneof, .arguments = kClientReplyOnOffSkip},
});

constexpr auto kClientNoEvictArguments = std::to_array<Argument>({
    {.name = "enabled", .type = ArgumentType::oneof, .arguments = kOnOff},
});

constexpr auto kClientUnblockTimeoutError = std::to_array<Argument>({
    word("timeout", "TIMEOUT"),
    word("error", "ERROR"),
});

constexpr auto kClientUnblockArguments = std::to_array<Argument>({
    {.name = "client-id", .type = ArgumentType::integer},
    {.name = "timeout_error",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kClientUnblockTimeoutError},
});

constexpr auto kClientSubcommands = std::to_array<CommandSpec>({
    {.name = "ID",
     .arity = 2,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Returns this connection's id.",
     .node_handler = &handle_client_id},
    {.name = "INFO",
     .arity = 2,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .tips = kNondeterministicTips,
     .group = CommandGroup::connection,
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Describes this connection in one line.",
     .node_handler = &handle_client_info},
    {.name = "LIST",
     .arity = -2,
     .flags = admin | noscript | loading | stale,
     .extra_categories = cat_connection,
     .tips = kNondeterministicTips,
     .group = CommandGroup::connection,
     .since = "2.4.0",
     .complexity = "O(N), N being the open connections",
     .summary = "Describes open connections, one line each.",
     .history = kClientListHistory,
     .arguments = kClientListArguments,
     .node_handler = &handle_client_list},
    {.name = "KILL",
     .arity = -3,
     .flags = admin | noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "2.4.0",
     .complexity = "O(N), N being the open connections",
     .summary = "Closes connections, chosen by address or by filters.",
     .history = kClientKillHistory,
     .arguments = kClientKillArguments,
     .node_handler = &handle_client_kill},
    {.name = "GETNAME",
     .arity = 2,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "2.6.9",
     .complexity = "O(1)",
     .summary = "Returns the name given to this connection.",
     .node_handler = &handle_client_getname},
    {.name = "SETNAME",
     .arity = 3,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "2.6.9",
     .complexity = "O(1)",
     .summary = "Gives this connection a name.",
     .arguments = kClientSetnameArguments,
     .node_handler = &handle_client_setname},
    {.name = "SETINFO",
     .arity = 4,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .tips = kEveryNodeTips,
     .group = CommandGroup::connection,
     .since = "7.2.0",
     .complexity = "O(1)",
     .summary = "Notes the client library's name or version for CLIENT LIST.",
     .arguments = kClientSetinfoArguments,
     .node_handler = &handle_client_setinfo},
    {.name = "CAPA",
     .arity = -3,
     .flags = noscript | loading | stale | allow_busy,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "8.0.0",
     .complexity = "O(N), N being the capabilities",
     .summary = "Declares capabilities of the client, such as following redirects.",
     .arguments = kClientCapaArguments,
     .node_handler = &handle_client_capa},
    {.name = "PAUSE",
     .arity = -3,
     .flags = admin | noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "2.9.50",
     .complexity = "O(1)",
     .summary = "Pauses all commands, or only writes, for a while; in a cluster on all nodes.",
     .history = kClientPauseHistory,
     .arguments = kClientPauseArguments,
     .node_handler = &handle_client_pause},
    {.name = "UNPAUSE",
     .arity = 2,
     .flags = admin | noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "6.2.0",
     .complexity = "O(N), N being the clients that were held back",
     .summary = "Ends a CLIENT PAUSE early.",
     .node_handler = &handle_client_unpause},
    {.name = "REPLY",
     .arity = 3,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "3.2.0",
     .complexity = "O(1)",
     .summary = "Turns the replies on this connection off and on, or suppresses the next one.",
     .arguments = kClientReplyArguments,
     .node_handler = &handle_client_reply},
    {.name = "NO-EVICT",
     .arity = 3,
     .flags = admin | noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Exempts this connection from eviction under maxmemory-clients.",
     .arguments = kClientNoEvictArguments,
     .node_handler = &handle_client_no_evict},
    {.name = "NO-TOUCH",
     .arity = 3,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "7.2.0",
     .complexity = "O(1)",
     .summary = "Keeps this connection's reads from updating the LRU and LFU data of keys.",
     .arguments = kClientNoEvictArguments,
     .node_handler = &handle_client_no_touch},
    {.name = "CACHING",
     .arity = 3,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "6.0.0",
     .complexity = "O(1)",
     .summary = "Sets whether the keys of the next command are tracked.",
     .arguments = kClientCachingArguments,
     .node_handler = &handle_client_caching},
    {.name = "TRACKING",
     .arity = -3,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "6.0.0",
     .complexity = "O(1); more for each prefix",
     .summary = "Turns invalidation messages for client-side caching on or off.",
     .arguments = kClientTrackingArguments,
     .node_handler = &handle_client_tracking},
    {.name = "TRACKINGINFO",
     .arity = 2,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Shows what CLIENT TRACKING has set for this connection.",
     .node_handler = &handle_client_trackinginfo},
    {.name = "GETREDIR",
     .arity = 2,
     .flags = noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "6.0.0",
     .complexity = "O(1)",
     .summary =
         "Returns the id of the client that receives this connection's invalidation messages.",
     .node_handler = &handle_client_getredir},
    {.name = "UNBLOCK",
     .arity = -3,
     .flags = admin | noscript | loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "5.0.0",
     .complexity = "O(log N), N being the open connections",
     .summary = "Unblocks a client that waits in a blocking command.",
     .arguments = kClientUnblockArguments,
     .node_handler = &handle_client_unblock},
    {.name = "HELP",
     .arity = 2,
     .flags = loading | stale,
     .extra_categories = cat_connection,
     .group = CommandGroup::connection,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Explains the subcommands.",
     .node_handler = &handle_client_help},
});

constexpr auto kClientRows = std::to_array<CommandSpec>({
    {.name = "CLIENT",
     .arity = -2,
     .group = CommandGroup::connection,
     .since = "2.4.0",
     .complexity = "Depends on the subcommand",
     .summary = "Commands on connections.",
     .subcommands = kClientSubcommands},
});

}  // namespace

std::span<const CommandSpec> client_rows() { return kClientRows; }

}  // namespace quoris::server
