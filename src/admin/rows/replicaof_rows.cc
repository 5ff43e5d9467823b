// Rows of the commands by which data moves from one server to another.
#include <array>

#include "admin/commands/follower_commands.h"
#include "admin/commands/replicaof_commands.h"
#include "admin/modules.h"
#include "admin/rows/rows.h"
#include "base/text.h"
#include "command/option_words.h"
#include "command/row_parts.h"
#include "switchover/failover_command.h"

namespace quoris::server {

using namespace command;  // a row is made of its names: flags, categories, row_parts.h

namespace {

constexpr auto kHostPort = std::to_array<Argument>({
    {.name = "host"},
    {.name = "port", .type = ArgumentType::integer},
    optional_word("force", "FORCE"),
});

constexpr auto kNoOne = std::to_array<Argument>({
    word("no", "NO"),
    word("one", "ONE"),
    optional_word("force", "FORCE"),
});

constexpr auto kHostPortOrNoOne = std::to_array<Argument>({
    {.name = "host-port", .type = ArgumentType::block, .arguments = kHostPort},
    {.name = "no-one", .type = ArgumentType::block, .arguments = kNoOne},
});

constexpr auto kSource = std::to_array<Argument>({
    {.name = "args", .type = ArgumentType::oneof, .arguments = kHostPortOrNoOne},
});

constexpr CommandSpec copy_of(std::string_view name, std::string_view since) {
  CommandSpec row;
  row.name = name;
  row.arity = -3;
  row.flags = admin | noscript | stale | no_async_loading;
  row.group = CommandGroup::server;
  row.since = since;
  row.complexity = "O(1)";
  row.summary =
      "Makes the server a replica of a running Redis, or ends the replication. FORCE accepts a "
      "loss of data.";
  row.arguments = kSource;
  row.node_handler = &handle_replicaof;
  return row;
}

constexpr CommandSpec old_copy_of() {
  CommandSpec row = copy_of("SLAVEOF", "1.0.0");
  row.deprecated_since = "5.0.0";
  row.replaced_by = "`REPLICAOF`";
  return row;
}

constexpr KeySpec migrate_keys() {
  KeySpec spec;
  spec.flags = key_rw | key_access | key_delete | key_incomplete;
  spec.begin = KeySpec::Begin::keyword;
  spec.keyword = "KEYS";
  spec.keyword_start = -2;
  spec.last_key = -1;
  return spec;
}

constexpr auto kMigrateKeySpecs =
    std::array{keys_at(3, key_rw | key_access | key_delete), migrate_keys()};

// The one key, or those behind KEYS where "" stands in its place. A password may be called KEYS,
// too.
bool find_migrated_keys(const CommandTable& /*table*/, std::span<const std::string_view> arguments,
                        std::vector<FoundKey>& keys) {
  constexpr uint32_t kKeyAt = 3;
  constexpr uint16_t kMoved = key_rw | key_access | key_delete;
  OptionReader options(kMigrateSyntax, arguments);
  for (OptionWords option; options.next(option);) {
    if (!option.is_flag("KEYS")) continue;
    if (!arguments[kKeyAt].empty()) return false;
    for (auto at = static_cast<uint32_t>(option.values_at); at < arguments.size(); ++at) {
      keys.push_back({.position = at, .flags = kMoved});
    }
    return true;
  }
  keys.push_back({.position = kKeyAt, .flags = kMoved});
  return true;
}

constexpr auto kMigrateHistory = std::to_array<HistoryNote>({
    {"3.0.0", "Options `COPY` and `REPLACE`."},
    {"3.0.6", "Option `KEYS`."},
    {"4.0.7", "Option `AUTH`."},
    {"6.0.0", "Option `AUTH2`."},
});

constexpr auto kKeyOrEmpty = std::to_array<Argument>({
    key_argument(),
    word("empty_string", ""),
});

constexpr auto kUserAndPassword = std::to_array<Argument>({
    {.name = "username"},
    {.name = "password"},
});

constexpr auto kLogin = std::to_array<Argument>({
    {.name = "password", .token = "AUTH", .since = "4.0.7", .flags = Argument::optional},
    {.name = "username_password",
     .type = ArgumentType::block,
     .token = "AUTH2",
     .since = "6.0.0",
     .flags = Argument::optional,
     .arguments = kUserAndPassword},
});

constexpr auto kMigrateArguments = std::to_array<Argument>({
    {.name = "host"},
    {.name = "port", .type = ArgumentType::integer},
    {.name = "key_or_empty_string", .type = ArgumentType::oneof, .arguments = kKeyOrEmpty},
    {.name = "destination-db", .type = ArgumentType::integer},
    {.name = "timeout", .type = ArgumentType::integer},
    optional_word("copy", "COPY", "3.0.0"),
    optional_word("replace", "REPLACE", "3.0.0"),
    {.name = "authentication",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kLogin},
    {.name = "key",
     .type = ArgumentType::key,
     .token = "KEYS",
     .since = "3.0.6",
     .key_spec_index = 1,
     .flags = Argument::optional | Argument::multiple},
});

constexpr auto kPsyncArguments = std::to_array<Argument>({
    {.name = "replicationid"},
    {.name = "offset", .type = ArgumentType::integer},
});

constexpr auto kFailoverTarget = std::to_array<Argument>({
    {.name = "host"},
    {.name = "port", .type = ArgumentType::integer},
    optional_word("force", "FORCE"),
});

constexpr auto kSiteFailoverArguments = std::to_array<Argument>({
    {.name = "target",
     .type = ArgumentType::block,
     .token = "TO",
     .flags = Argument::optional,
     .arguments = kFailoverTarget},
    optional_word("abort", "ABORT"),
    {.name = "milliseconds",
     .type = ArgumentType::integer,
     .token = "TIMEOUT",
     .flags = Argument::optional},
});

constexpr auto kReplicaRows = std::array{
    copy_of("REPLICAOF", "5.0.0"),
    old_copy_of(),
    CommandSpec{.name = "FAILOVER",
                .arity = -1,
                .flags = admin | noscript | stale,
                .group = CommandGroup::server,
                .since = "6.2.0",
                .complexity = "O(1)",
                .summary = "Swaps roles with a follower, without losing a write.",
                .arguments = kSiteFailoverArguments,
                .node_handler = &narrowed<handle_failover>},
    CommandSpec{.name = "REPLCONF",
                .arity = -1,
                .flags = admin | noscript | loading | stale | allow_busy,
                .group = CommandGroup::server,
                .since = "3.0.0",
                .complexity = "O(1)",
                .summary = "Declares a follower's capabilities, or acknowledges its offset.",
                .is_syscmd = true,
                .node_handler = &handle_replconf},
    CommandSpec{
        .name = "PSYNC",
        .arity = -3,
        .flags = admin | noscript | no_async_loading | no_multi,
        .group = CommandGroup::server,
        .since = "2.8.0",
        .summary = "Sends a follower the stream of writes, after a snapshot if it needs one.",
        .arguments = kPsyncArguments,
        .node_handler = &handle_psync},
    CommandSpec{.name = "SYNC",
                .arity = 1,
                .flags = admin | noscript | no_async_loading | no_multi,
                .group = CommandGroup::server,
                .since = "1.0.0",
                .summary = "Sends all keys in RDB format, for `redis-cli --rdb`.",
                .node_handler = &handle_sync},
    CommandSpec{.name = "MIGRATE",
                .arity = -6,
                .flags = write,
                .extra_categories = cat_keyspace | cat_dangerous,
                .keys = kMigrateKeySpecs,
                .tips = kNondeterministicTips,
                .group = CommandGroup::generic,
                .since = "2.6.0",
                .complexity = "O(N), N being the elements of the keys, on both servers",
                .summary = "Moves keys to another server.",
                .history = kMigrateHistory,
                .arguments = kMigrateArguments,
                .key_finder = &find_migrated_keys,
                .node_handler = &handle_migrate},
};

}  // namespace

std::span<const CommandSpec> replica_rows() { return kReplicaRows; }

}  // namespace quoris::server
