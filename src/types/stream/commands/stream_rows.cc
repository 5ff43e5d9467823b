// Rows of the stream commands.
#include <array>

#include "base/planted.h"
#include "command/option_words.h"
#include "command/row_parts.h"
#include "command/table.h"
#include "types/stream/commands/stream_commands.h"

namespace quoris::command {

namespace {

constexpr auto kXaddKeys =
    std::array{KeySpec{.notes = "UPDATE instead of INSERT because of the optional trimming feature",
                       .flags = key_rw | key_update}};

constexpr auto kXaddHistory = std::to_array<HistoryNote>({
    {"6.2.0", "Options `NOMKSTREAM`, `MINID` and `LIMIT`."},
    {"7.0.0", "Ids of the form `<ms>-*`."},
});

constexpr auto kXaddTrimStrategyArguments = std::to_array<Argument>({
    word("maxlen", "MAXLEN"),
    word("minid", "MINID", "6.2.0"),
});

constexpr auto kXaddTrimOperatorArguments = std::to_array<Argument>({
    word("equal", "="),
    word("approximately", "~"),
});

constexpr auto kXaddTrimArguments = std::to_array<Argument>({
    {.name = "strategy", .type = ArgumentType::oneof, .arguments = kXaddTrimStrategyArguments},
    {.name = "operator",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kXaddTrimOperatorArguments},
    {.name = "threshold"},
    {.name = "count",
     .type = ArgumentType::integer,
     .token = "LIMIT",
     .since = "6.2.0",
     .flags = Argument::optional},
});

constexpr auto kReferencePolicies = std::to_array<Argument>({
    word("keepref", "KEEPREF"),
    word("delref", "DELREF"),
    word("acked", "ACKED"),
});

constexpr Argument kReferencePolicyArgument = {.name = "condition",
                                               .type = ArgumentType::oneof,
                                               .flags = Argument::optional,
                                               .arguments = kReferencePolicies};

constexpr auto kXaddIdOrAutoArguments = std::to_array<Argument>({
    word("auto_id", "*"),
    {.name = "id"},
});

constexpr auto kXaddFieldValueArguments = std::to_array<Argument>({
    {.name = "field"},
    {.name = "value"},
});

constexpr auto kXaddProducerAndIid = std::array{Argument{.name = "pid"}, Argument{.name = "iid"}};

constexpr auto kXaddIdmpArguments = std::to_array<Argument>({
    {.name = "pid", .token = "IDMPAUTO"},
    {.name = "idmp",
     .type = ArgumentType::block,
     .token = "IDMP",
     .arguments = kXaddProducerAndIid},
});

constexpr auto kXaddArguments = std::to_array<Argument>({
    key_argument(),
    optional_word("nomkstream", "NOMKSTREAM", "6.2.0"),
    kReferencePolicyArgument,
    {.name = "idmp",
     .type = ArgumentType::oneof,
     .since = "8.6.0",
     .flags = Argument::optional,
     .arguments = kXaddIdmpArguments},
    {.name = "trim",
     .type = ArgumentType::block,
     .flags = Argument::optional,
     .arguments = kXaddTrimArguments},
    {.name = "id_or_auto", .type = ArgumentType::oneof, .arguments = kXaddIdOrAutoArguments},
    {.name = "field_value",
     .type = ArgumentType::block,
     .flags = Argument::multiple,
     .arguments = kXaddFieldValueArguments},
});

constexpr auto kXcfgsetArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "idmp-duration",
     .type = ArgumentType::integer,
     .token = "IDMP-DURATION",
     .flags = Argument::optional},
    {.name = "idmp-maxsize",
     .type = ArgumentType::integer,
     .token = "IDMP-MAXSIZE",
     .flags = Argument::optional},
});

constexpr auto kXidmprecordArguments =
    std::array{key_argument(), Argument{.name = "pid"}, Argument{.name = "iid"},
               Argument{.name = "stream-id"}};

constexpr auto kXrangeHistory = std::to_array<HistoryNote>({
    {"6.2.0", "Exclusive ranges."},
});

constexpr auto kXrangeArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "start"},
    {.name = "end"},
    {.name = "count", .type = ArgumentType::integer, .token = "COUNT", .flags = Argument::optional},
});

constexpr auto kXrevrangeArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "end"},
    {.name = "start"},
    {.name = "count", .type = ArgumentType::integer, .token = "COUNT", .flags = Argument::optional},
});

constexpr auto kXreadKeys = std::array{KeySpec{.flags = key_ro | key_access,
                                               .begin = KeySpec::Begin::keyword,
                                               .keyword = "STREAMS",
                                               .keyword_start = 1,
                                               .last_key = -1,
                                               .limit = 2}};

// The key specs search for the word STREAMS, which a group or a consumer may be called too.
bool find_stream_read_keys(const CommandTable& /*table*/,
                           std::span<const std::string_view> arguments,
                           std::vector<FoundKey>& keys) {
  OptionSyntax syntax = kStreamReadSyntax;
  if (QUORIS_PLANTED("acl: a name is taken for the word STREAMS")) {
    syntax.forms = syntax.forms.first(1);
  }
  const OptionWords streams = last_option(syntax, arguments, "STREAMS");
  for (size_t i = 0; i < streams.values.size() / 2; ++i) {
    keys.push_back(
        {.position = static_cast<uint32_t>(streams.values_at + i), .flags = kXreadKeys[0].flags});
  }
  return true;
}

constexpr auto kXreadStreamsArguments = std::to_array<Argument>({
    {.name = "key", .type = ArgumentType::key, .key_spec_index = 0, .flags = Argument::multiple},
    {.name = "id", .flags = Argument::multiple},
});

constexpr auto kXreadArguments = std::to_array<Argument>({
    {.name = "count", .type = ArgumentType::integer, .token = "COUNT", .flags = Argument::optional},
    {.name = "milliseconds",
     .type = ArgumentType::integer,
     .token = "BLOCK",
     .flags = Argument::optional},
    {.name = "streams",
     .type = ArgumentType::block,
     .token = "STREAMS",
     .arguments = kXreadStreamsArguments},
});

constexpr auto kXreadgroupKeys = std::array{KeySpec{.flags = key_ro | key_access,
                                                    .begin = KeySpec::Begin::keyword,
                                                    .keyword = "STREAMS",
                                                    .keyword_start = 4,
                                                    .last_key = -1,
                                                    .limit = 2}};

constexpr auto kXreadgroupGroupConsumerArguments = std::to_array<Argument>({
    {.name = "group"},
    {.name = "consumer"},
});

constexpr auto kXreadgroupArguments = std::to_array<Argument>({
    {.name = "group_consumer",
     .type = ArgumentType::block,
     .token = "GROUP",
     .arguments = kXreadgroupGroupConsumerArguments},
    {.name = "count", .type = ArgumentType::integer, .token = "COUNT", .flags = Argument::optional},
    {.name = "milliseconds",
     .type = ArgumentType::integer,
     .token = "BLOCK",
     .flags = Argument::optional},
    {.name = "min-idle-time",
     .type = ArgumentType::integer,
     .token = "CLAIM",
     .flags = Argument::optional},
    optional_word("noack", "NOACK"),
    {.name = "streams",
     .type = ArgumentType::block,
     .token = "STREAMS",
     .arguments = kXreadStreamsArguments},
});

constexpr auto kXdelKeys = std::array{keys_at(1, key_rw | key_delete)};

constexpr auto kXdelArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "id", .flags = Argument::multiple},
});

constexpr auto kCountedIds = std::to_array<Argument>({
    {.name = "numids", .type = ArgumentType::integer},
    {.name = "id", .flags = Argument::multiple},
});

constexpr Argument kIdsArgument = {
    .name = "ids", .type = ArgumentType::block, .token = "IDS", .arguments = kCountedIds};

constexpr auto kXdelexArguments =
    std::array{key_argument(), kReferencePolicyArgument, kIdsArgument};

constexpr auto kXackdelKeys = std::array{keys_at(1, key_rw | key_update | key_delete)};

constexpr auto kXackdelArguments =
    std::array{key_argument(), Argument{.name = "group"}, kReferencePolicyArgument, kIdsArgument};

constexpr auto kXnackModes =
    std::array{word("silent", "SILENT"), word("fail", "FAIL"), word("fatal", "FATAL")};

constexpr auto kXnackArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "group"},
    {.name = "mode", .type = ArgumentType::oneof, .arguments = kXnackModes},
    kIdsArgument,
    {.name = "count",
     .type = ArgumentType::integer,
     .token = "RETRYCOUNT",
     .flags = Argument::optional},
    optional_word("force", "FORCE"),
});

constexpr auto kXtrimHistory = std::to_array<HistoryNote>({
    {"6.2.0", "Options `MINID` and `LIMIT`."},
});

constexpr auto kXtrimArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "trim", .type = ArgumentType::block, .arguments = kXaddTrimArguments},
    kReferencePolicyArgument,
});

constexpr auto kXsetidHistory = std::to_array<HistoryNote>({
    {"7.0.0", "Options `ENTRIESADDED` and `MAXDELETEDID`."},
});

constexpr auto kXsetidArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "last-id"},
    {.name = "entries_added",
     .type = ArgumentType::integer,
     .token = "ENTRIESADDED",
     .since = "7.0.0",
     .flags = Argument::optional},
    {.name = "max_deleted_entry_id",
     .token = "MAXDELETEDID",
     .since = "7.0.0",
     .flags = Argument::optional},
});

constexpr auto kXgroupCreateKeys = std::array{keys_at(2, key_rw | key_insert)};

constexpr auto kXgroupCreateHistory = std::to_array<HistoryNote>({
    {"7.0.0", "Option `ENTRIESREAD`."},
});

constexpr auto kXgroupCreateIdArguments = std::to_array<Argument>({
    {.name = "id"},
    word("new_id", "$"),
});

constexpr auto kXgroupCreateArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "groupname"},
    {.name = "id", .type = ArgumentType::oneof, .arguments = kXgroupCreateIdArguments},
    optional_word("mkstream", "MKSTREAM"),
    {.name = "entries_read",
     .type = ArgumentType::integer,
     .token = "ENTRIESREAD",
     .flags = Argument::optional},
});

constexpr auto kXgroupSetidKeys = std::array{keys_at(2, key_rw | key_update)};

constexpr auto kXgroupSetidArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "groupname"},
    {.name = "id", .type = ArgumentType::oneof, .arguments = kXgroupCreateIdArguments},
    {.name = "entries_read",
     .type = ArgumentType::integer,
     .token = "ENTRIESREAD",
     .flags = Argument::optional},
});

constexpr auto kXgroupDestroyKeys = std::array{keys_at(2, key_rw | key_delete)};

constexpr auto kXgroupDestroyArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "groupname"},
});

constexpr auto kXgroupCreateconsumerArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "groupname"},
    {.name = "consumername"},
});

constexpr auto kXgroupSubcommands = std::to_array<CommandSpec>({
    {.name = "CREATE",
     .arity = -5,
     .flags = write | denyoom,
     .extra_categories = cat_stream,
     .keys = kXgroupCreateKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Creates a consumer group.",
     .history = kXgroupCreateHistory,
     .arguments = kXgroupCreateArguments,
     .handler = &handle_xgroup_create},
    {.name = "SETID",
     .arity = -5,
     .flags = write,
     .extra_categories = cat_stream,
     .keys = kXgroupSetidKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Sets the id after which a consumer group continues reading.",
     .history = kXgroupCreateHistory,
     .arguments = kXgroupSetidArguments,
     .handler = &handle_xgroup_setid},
    {.name = "DESTROY",
     .arity = 4,
     .flags = write,
     .extra_categories = cat_stream,
     .keys = kXgroupDestroyKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(N), N being the pending entries of the group",
     .summary = "Removes a consumer group.",
     .arguments = kXgroupDestroyArguments,
     .handler = &handle_xgroup_destroy},
    {.name = "CREATECONSUMER",
     .arity = 5,
     .flags = write | denyoom,
     .extra_categories = cat_stream,
     .keys = kXgroupCreateKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "6.2.0",
     .complexity = "O(1)",
     .summary = "Creates a consumer in a group.",
     .arguments = kXgroupCreateconsumerArguments,
     .handler = &handle_xgroup_createconsumer},
    {.name = "DELCONSUMER",
     .arity = 5,
     .flags = write,
     .extra_categories = cat_stream,
     .keys = kXgroupDestroyKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(N), N being the pending entries of the consumer",
     .summary = "Removes a consumer and its pending entries from a group.",
     .arguments = kXgroupCreateconsumerArguments,
     .handler = &handle_xgroup_delconsumer},
    {.name = "HELP",
     .arity = 2,
     .flags = loading | stale,
     .extra_categories = cat_stream,
     .group = CommandGroup::stream,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Shows the subcommands.",
     .handler = &handle_xgroup_help},
});

constexpr auto kXackArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "group"},
    {.name = "id", .flags = Argument::multiple},
});

constexpr auto kXpendingHistory = std::to_array<HistoryNote>({
    {"6.2.0", "Option `IDLE`, and exclusive ranges."},
});

constexpr auto kXpendingFiltersArguments = std::to_array<Argument>({
    {.name = "min-idle-time",
     .type = ArgumentType::integer,
     .token = "IDLE",
     .since = "6.2.0",
     .flags = Argument::optional},
    {.name = "start"},
    {.name = "end"},
    {.name = "count", .type = ArgumentType::integer},
    {.name = "consumer", .flags = Argument::optional},
});

constexpr auto kXpendingArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "group"},
    {.name = "filters",
     .type = ArgumentType::block,
     .flags = Argument::optional,
     .arguments = kXpendingFiltersArguments},
});

constexpr auto kXclaimArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "group"},
    {.name = "consumer"},
    {.name = "min-idle-time"},
    {.name = "id", .flags = Argument::multiple},
    {.name = "ms", .type = ArgumentType::integer, .token = "IDLE", .flags = Argument::optional},
    {.name = "unix-time-milliseconds",
     .type = ArgumentType::unix_time,
     .token = "TIME",
     .flags = Argument::optional},
    {.name = "count",
     .type = ArgumentType::integer,
     .token = "RETRYCOUNT",
     .flags = Argument::optional},
    optional_word("force", "FORCE"),
    optional_word("justid", "JUSTID"),
    {.name = "id", .token = "LASTID", .flags = Argument::optional},
});

constexpr auto kXautoclaimHistory = std::to_array<HistoryNote>({
    {"7.0.0", "The reply includes the ids of deleted pending entries."},
});

constexpr auto kXautoclaimArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "group"},
    {.name = "consumer"},
    {.name = "min-idle-time"},
    {.name = "start"},
    {.name = "count", .type = ArgumentType::integer, .token = "COUNT", .flags = Argument::optional},
    optional_word("justid", "JUSTID"),
});

constexpr auto kXinfoStreamKeys = std::array{keys_at(2, key_ro | key_access)};

constexpr auto kXinfoStreamHistory = std::to_array<HistoryNote>({
    {"6.0.0", "Option `FULL`."},
    {"7.0.0",
     "The highest id that was removed, the first id, the entries ever added, and what groups have "
     "read."},
});

constexpr auto kXinfoStreamFullArguments = std::to_array<Argument>({
    {.name = "count", .type = ArgumentType::integer, .token = "COUNT", .flags = Argument::optional},
});

constexpr auto kXinfoStreamArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "full",
     .type = ArgumentType::block,
     .token = "FULL",
     .flags = Argument::optional,
     .arguments = kXinfoStreamFullArguments},
});

constexpr auto kXinfoGroupsHistory = std::to_array<HistoryNote>({
    {"7.0.0", "The group's read count and lag."},
});

constexpr auto kXinfoSubcommands = std::to_array<CommandSpec>({
    {.name = "STREAM",
     .arity = -3,
     .flags = readonly,
     .extra_categories = cat_stream,
     .keys = kXinfoStreamKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(1); with FULL O(N), N being the entries shown",
     .summary = "Describes a stream.",
     .history = kXinfoStreamHistory,
     .arguments = kXinfoStreamArguments,
     .handler = &handle_xinfo_stream},
    {.name = "GROUPS",
     .arity = 3,
     .flags = readonly,
     .extra_categories = cat_stream,
     .keys = kXinfoStreamKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(N), N being the groups",
     .summary = "Describes the consumer groups of a stream.",
     .history = kXinfoGroupsHistory,
     .arguments = kKeyArgument,
     .handler = &handle_xinfo_groups},
    {.name = "CONSUMERS",
     .arity = 4,
     .flags = readonly,
     .extra_categories = cat_stream,
     .keys = kXinfoStreamKeys,
     .tips = kNondeterministicTips,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(N), N being the consumers",
     .summary = "Describes the consumers of a group.",
     .arguments = kXgroupDestroyArguments,
     .handler = &handle_xinfo_consumers},
    {.name = "HELP",
     .arity = 2,
     .flags = loading | stale,
     .extra_categories = cat_stream,
     .group = CommandGroup::stream,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Shows the subcommands.",
     .handler = &handle_xinfo_help},
});

constexpr auto kStreamCommandRows = std::to_array<CommandSpec>({
    {.name = "XADD",
     .arity = -5,
     .flags = write | denyoom | fast | batched_write,
     .extra_categories = cat_stream,
     .keys = kXaddKeys,
     .tips = kNondeterministicTips,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .rank = WriteRank::push,
     .since = "5.0.0",
     .complexity = "O(1); O(N) more when it trims, N being the entries removed",
     .summary = "Appends an entry to a stream, and creates the stream if needed.",
     .history = kXaddHistory,
     .arguments = kXaddArguments,
     .handler = &handle_xadd},
    {.name = "XLEN",
     .arity = 2,
     .flags = readonly | fast,
     .extra_categories = cat_stream,
     .keys = kKeyLooked,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Returns the number of entries of a stream.",
     .arguments = kKeyArgument,
     .handler = &handle_xlen},
    {.name = "XRANGE",
     .arity = -4,
     .flags = readonly,
     .extra_categories = cat_stream,
     .keys = kKeyRead,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(N), N being the entries returned",
     .summary = "Returns the entries of a stream in an id range.",
     .history = kXrangeHistory,
     .arguments = kXrangeArguments,
     .handler = &handle_xrange},
    {.name = "XREVRANGE",
     .arity = -4,
     .flags = readonly,
     .extra_categories = cat_stream,
     .keys = kKeyRead,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(N), N being the entries returned",
     .summary = "Returns the entries of a stream in an id range, the newest first.",
     .history = kXrangeHistory,
     .arguments = kXrevrangeArguments,
     .handler = &handle_xrevrange},
    {.name = "XREAD",
     .arity = -4,
     .flags = readonly | blocking,
     .extra_categories = cat_stream,
     .keys = kXreadKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(N) for each stream, N being the entries returned",
     .summary = "Returns the entries after the given ids in several streams; can block until there "
                "are some.",
     .arguments = kXreadArguments,
     .key_finder = &find_stream_read_keys,
     .handler = &handle_xread},
    {.name = "XREADGROUP",
     .arity = -7,
     .flags = write | blocking,
     .extra_categories = cat_stream,
     .keys = kXreadgroupKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(N) for each stream, N being the entries returned",
     .summary = "Delivers a group's unread entries to a consumer, or its own pending ones; can "
                "block until there are some.",
     .arguments = kXreadgroupArguments,
     .key_finder = &find_stream_read_keys,
     .handler = &handle_xreadgroup},
    {.name = "XDEL",
     .arity = -3,
     .flags = write | fast | batched_write,
     .extra_categories = cat_stream,
     .keys = kXdelKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(1) for each id",
     .summary = "Removes entries from a stream.",
     .arguments = kXdelArguments,
     .handler = &handle_xdel},
    {.name = "XDELEX",
     .arity = -5,
     .flags = write | fast,
     .extra_categories = cat_stream,
     .keys = kXdelKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "8.2.0",
     .complexity = "O(log N) for each id, N being the pending entries",
     .summary = "Deletes entries, with a policy for the consumer groups that refer to them.",
     .arguments = kXdelexArguments,
     .handler = &handle_xdelex},
    {.name = "XTRIM",
     .arity = -4,
     .flags = write | batched_write,
     .extra_categories = cat_stream,
     .keys = kXdelKeys,
     .tips = kNondeterministicTips,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(N), N being the entries removed",
     .summary = "Removes the oldest entries of a stream, down to a length or up to an id.",
     .history = kXtrimHistory,
     .arguments = kXtrimArguments,
     .handler = &handle_xtrim},
    {.name = "XSETID",
     .arity = -3,
     .flags = write | denyoom | fast,
     .extra_categories = cat_stream,
     .keys = kKeyUpdated,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(1)",
     .summary = "Sets the last id of a stream, and its counters.",
     .history = kXsetidHistory,
     .arguments = kXsetidArguments,
     .handler = &handle_xsetid},
    {.name = "XCFGSET",
     .arity = -2,
     .flags = write | fast,
     .extra_categories = cat_stream,
     .keys = kKeyUpdated,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "8.6.0",
     .complexity = "O(N), N being the idempotent IDs that a change clears",
     .summary = "Sets how long, and how many, idempotent IDs a stream tracks for each producer.",
     .arguments = kXcfgsetArguments,
     .handler = &handle_xcfgset},
    {.name = "XIDMPRECORD",
     .arity = 5,
     .flags = write | denyoom | fast,
     .extra_categories = cat_stream,
     .keys = kKeyUpdated,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "8.6.2",
     .complexity = "O(log N), N being the tracked idempotent IDs",
     .summary = "Tracks an idempotent ID for an existing entry. Used to rebuild a stream.",
     .arguments = kXidmprecordArguments,
     .handler = &handle_xidmprecord},
    {.name = "XGROUP",
     .arity = -2,
     .group = CommandGroup::stream,
     .since = "5.0.0",
     .complexity = "Depends on the subcommand",
     .summary = "Commands on consumer groups.",
     .subcommands = kXgroupSubcommands},
    {.name = "XACK",
     .arity = -4,
     .flags = write | fast | batched_write,
     .extra_categories = cat_stream,
     .keys = kKeyUpdated,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(log N) for each id, N being the pending entries of the group",
     .summary = "Acknowledges entries: they are no longer pending in the group.",
     .arguments = kXackArguments,
     .handler = &handle_xack},
    {.name = "XACKDEL",
     .arity = -6,
     .flags = write | fast,
     .extra_categories = cat_stream,
     .keys = kXackdelKeys,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "8.2.0",
     .complexity = "O(log N) for each id, N being the pending entries",
     .summary = "Acknowledges entries in a group and deletes them from the stream.",
     .arguments = kXackdelArguments,
     .handler = &handle_xackdel},
    {.name = "XNACK",
     .arity = -7,
     .flags = write | fast,
     .extra_categories = cat_stream,
     .keys = kKeyUpdated,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "8.8.0",
     .complexity = "O(log N) for each id, N being the pending entries",
     .summary = "Releases pending entries, so that any consumer can claim them at once.",
     .arguments = kXnackArguments,
     .handler = &handle_xnack},
    {.name = "XPENDING",
     .arity = -3,
     .flags = readonly,
     .extra_categories = cat_stream,
     .keys = kKeyRead,
     .tips = kNondeterministicTips,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(N), N being the entries looked at; the summary O(M), M being the consumers",
     .summary = "Lists the entries that were delivered to a group and not acknowledged.",
     .history = kXpendingHistory,
     .arguments = kXpendingArguments,
     .handler = &handle_xpending},
    {.name = "XCLAIM",
     .arity = -6,
     .flags = write | fast | batched_write,
     .extra_categories = cat_stream,
     .keys = kKeyUpdated,
     .tips = kNondeterministicTips,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "5.0.0",
     .complexity = "O(log N) for each id, N being the pending entries of the group",
     .summary = "Transfers pending entries to another consumer.",
     .arguments = kXclaimArguments,
     .handler = &handle_xclaim},
    {.name = "XAUTOCLAIM",
     .arity = -6,
     .flags = write | fast,
     .extra_categories = cat_stream,
     .keys = kXdelKeys,
     .tips = kNondeterministicTips,
     .group = CommandGroup::stream,
     .routing = Routing::one_slot,
     .since = "6.2.0",
     .complexity = "O(N), N being COUNT",
     .summary = "Transfers entries that have been pending for a minimum time to another consumer.",
     .history = kXautoclaimHistory,
     .arguments = kXautoclaimArguments,
     .handler = &handle_xautoclaim},
    {.name = "XINFO",
     .arity = -2,
     .group = CommandGroup::stream,
     .since = "5.0.0",
     .complexity = "Depends on the subcommand",
     .summary = "Commands that inspect streams and their groups.",
     .subcommands = kXinfoSubcommands},
});

}  // namespace

std::span<const CommandSpec> stream_command_rows() { return kStreamCommandRows; }

}  // namespace quoris::command
