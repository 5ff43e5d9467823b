// Rows of commands for fields that expire. Redis 7.0 has none of them: their arguments, flags and
// versions are those of the pages at redis.io, as redis-server 8.8 reports them.
#include <array>

#include "command/hashes/field_commands.h"
#include "command/row_parts.h"
#include "command/table.h"

namespace quoris::command {

namespace {

constexpr std::string_view kPerField = "O(N), N being the fields named";

constexpr auto kNumberAndFields = std::to_array<Argument>({
    {.name = "numfields", .type = ArgumentType::integer},
    {.name = "field", .flags = Argument::multiple},
});

constexpr Argument kFieldsBlock = {.name = "fields",
                                   .type = ArgumentType::block,
                                   .token = "FIELDS",
                                   .arguments = kNumberAndFields};

constexpr auto kFieldNamesArguments = std::to_array<Argument>({key_argument(), kFieldsBlock});

constexpr auto kFieldExpiryConditions = std::to_array<Argument>({
    word("nx", "NX"),
    word("xx", "XX"),
    word("gt", "GT"),
    word("lt", "LT"),
});

constexpr std::array<Argument, 4> expire_arguments(std::string_view time, ArgumentType type) {
  return {key_argument(),
          {.name = time, .type = type},
          {.name = "condition",
           .type = ArgumentType::oneof,
           .flags = Argument::optional,
           .arguments = kFieldExpiryConditions},
          kFieldsBlock};
}

constexpr auto kHexpireArguments = expire_arguments("seconds", ArgumentType::integer);
constexpr auto kHpexpireArguments = expire_arguments("milliseconds", ArgumentType::integer);
constexpr auto kHexpireatArguments = expire_arguments("unix-time-seconds", ArgumentType::unix_time);
constexpr auto kHpexpireatArguments =
    expire_arguments("unix-time-milliseconds", ArgumentType::unix_time);

constexpr std::array<Argument, 5> time_options(const Argument& other) {
  return {{{.name = "seconds", .type = ArgumentType::integer, .token = "EX"},
           {.name = "milliseconds", .type = ArgumentType::integer, .token = "PX"},
           {.name = "unix-time-seconds", .type = ArgumentType::unix_time, .token = "EXAT"},
           {.name = "unix-time-milliseconds", .type = ArgumentType::unix_time, .token = "PXAT"},
           other}};
}

constexpr auto kHgetexTimes = time_options(word("persist", "PERSIST"));
constexpr auto kHsetexTimes = time_options(word("keepttl", "KEEPTTL"));

constexpr auto kHgetexArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "expiration",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kHgetexTimes},
    kFieldsBlock,
});

constexpr auto kHsetexKeyConditions = std::to_array<Argument>({
    word("nx", "NX"),
    word("xx", "XX"),
});

constexpr auto kHsetexConditions = std::to_array<Argument>({
    word("fnx", "FNX"),
    word("fxx", "FXX"),
});

constexpr auto kHsetexFieldAndValue = std::to_array<Argument>({
    {.name = "field"},
    {.name = "value"},
});

constexpr auto kHsetexFields = std::to_array<Argument>({
    {.name = "numfields", .type = ArgumentType::integer},
    {.name = "data",
     .type = ArgumentType::block,
     .flags = Argument::multiple,
     .arguments = kHsetexFieldAndValue},
});

constexpr auto kHsetexArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "key-condition",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kHsetexKeyConditions},
    {.name = "condition",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kHsetexConditions},
    {.name = "expiration",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kHsetexTimes},
    {.name = "fields", .type = ArgumentType::block, .token = "FIELDS", .arguments = kHsetexFields},
});

constexpr auto kHgetexKeys = [] {
  std::array keys{keys_at(1, key_rw | key_access | key_update)};
  keys[0].notes = "RW and UPDATE because it changes the TTL";
  return keys;
}();

// What HEXPIRE, HTTL and their families share.
constexpr CommandSpec expire_row(std::string_view name, std::span<const Argument> arguments,
                                 std::string_view summary, void (*handler)(DataContext&)) {
  return {.name = name,
          .arity = -6,
          .flags = write | fast,
          .extra_categories = cat_hash,
          .keys = kKeyUpdated,
          .group = CommandGroup::hash,
          .routing = Routing::one_slot,
          .since = "7.4.0",
          .complexity = kPerField,
          .summary = summary,
          .arguments = arguments,
          .handler = handler};
}

constexpr CommandSpec time_row(std::string_view name, std::string_view summary,
                               void (*handler)(DataContext&)) {
  return {.name = name,
          .arity = -5,
          .flags = readonly | fast,
          .extra_categories = cat_hash,
          .keys = kKeyRead,
          .tips = kNondeterministicTips,
          .group = CommandGroup::hash,
          .routing = Routing::one_slot,
          .since = "7.4.0",
          .complexity = kPerField,
          .summary = summary,
          .arguments = kFieldNamesArguments,
          .handler = handler};
}

constexpr auto kFieldCommandRows = std::to_array<CommandSpec>({
    expire_row("HEXPIRE", kHexpireArguments, "Sets the TTL of hash fields in seconds.",
               &handle_hexpire),
    expire_row("HPEXPIRE", kHpexpireArguments, "Sets the TTL of hash fields in milliseconds.",
               &handle_hpexpire),
    expire_row("HEXPIREAT", kHexpireatArguments,
               "Makes hash fields expire at a Unix time in seconds.", &handle_hexpireat),
    expire_row("HPEXPIREAT", kHpexpireatArguments,
               "Makes hash fields expire at a Unix time in milliseconds.", &handle_hpexpireat),
    {.name = "HPERSIST",
     .arity = -5,
     .flags = write | fast,
     .extra_categories = cat_hash,
     .keys = kKeyUpdated,
     .group = CommandGroup::hash,
     .routing = Routing::one_slot,
     .since = "7.4.0",
     .complexity = kPerField,
     .summary = "Removes the TTL of hash fields.",
     .arguments = kFieldNamesArguments,
     .handler = &handle_hpersist},
    time_row("HTTL", "Returns the remaining TTL of hash fields in seconds.", &handle_httl),
    time_row("HPTTL", "Returns the remaining TTL of hash fields in milliseconds.", &handle_hpttl),
    time_row("HEXPIRETIME", "Returns the Unix time in seconds at which fields expire.",
             &handle_hexpiretime),
    time_row("HPEXPIRETIME", "Returns the Unix time in milliseconds at which fields expire.",
             &handle_hpexpiretime),
    {.name = "HGETEX",
     .arity = -5,
     .flags = write | fast,
     .extra_categories = cat_hash,
     .keys = kHgetexKeys,
     .group = CommandGroup::hash,
     .routing = Routing::one_slot,
     .since = "8.0.0",
     .complexity = kPerField,
     .summary = "Reads fields and sets when they expire.",
     .arguments = kHgetexArguments,
     .handler = &handle_hgetex},
    {.name = "HSETEX",
     .arity = -6,
     .flags = write | denyoom | fast | bundle_write,
     .extra_categories = cat_hash,
     .keys = kKeyUpdated,
     .group = CommandGroup::hash,
     .routing = Routing::one_slot,
     .since = "8.0.0",
     .complexity = "O(N), N being the fields set",
     .summary = "Sets fields, and when they expire.",
     .arguments = kHsetexArguments,
     .handler = &handle_hsetex},
    {.name = "HGETDEL",
     .arity = -5,
     .flags = write | fast,
     .extra_categories = cat_hash,
     .keys = kKeyReadDeleted,
     .group = CommandGroup::hash,
     .routing = Routing::one_slot,
     .since = "8.0.0",
     .complexity = kPerField,
     .summary = "Reads fields and removes them.",
     .arguments = kFieldNamesArguments,
     .handler = &handle_hgetdel},
});

}  // namespace

std::span<const CommandSpec> field_command_rows() { return kFieldCommandRows; }

}  // namespace quoris::command
