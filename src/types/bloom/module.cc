// The command rows of Bloom filters, and their TypeModule.
#include <array>
#include <memory>

#include "command/row_parts.h"
#include "types/bloom/chunk_commands.h"
#include "types/bloom/commands.h"
#include "types/bloom/dump_formats.h"
#include "types/bloom/filter.h"
#include "types/bloom/rdb_encoder.h"
#include "types/type_module.h"

namespace quoris::types::bloom {

namespace {

using command::Argument;
using command::ArgumentType;
using command::CommandSpec;
using command::key_argument;
using command::kKeyArgument;
using command::kKeyLooked;
using command::kKeyRead;
using command::kKeyUpdated;
using command::optional_word;
using command::word;
using enum command::CommandFlag;
using enum command::KeyFlag;

constexpr auto kKeyInserted = std::array{command::keys_at(1, key_rw | key_insert)};

constexpr Argument optional_value(std::string_view name, ArgumentType type,
                                  std::string_view token) {
  return {.name = name, .type = type, .token = token, .flags = Argument::optional};
}

constexpr Argument kExpansionOption =
    optional_value("expansion", ArgumentType::integer, "EXPANSION");
constexpr Argument kNonScalingOption = optional_word("nonscaling", "NONSCALING");
constexpr Argument kItems = {.name = "item", .flags = Argument::multiple};
constexpr Argument kIterator = {.name = "iterator", .type = ArgumentType::integer};

constexpr auto kReserveArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "error_rate", .type = ArgumentType::floating},
    {.name = "capacity", .type = ArgumentType::integer},
    kExpansionOption,
    kNonScalingOption,
});

constexpr auto kInsertArguments = std::to_array<Argument>({
    key_argument(),
    optional_value("capacity", ArgumentType::integer, "CAPACITY"),
    optional_value("error", ArgumentType::floating, "ERROR"),
    kExpansionOption,
    optional_word("nocreate", "NOCREATE"),
    kNonScalingOption,
    word("items", "ITEMS"),
    kItems,
});

constexpr auto kInfoFields =
    std::array{word("capacity", "CAPACITY"), word("size", "SIZE"), word("filters", "FILTERS"),
               word("items", "ITEMS"), word("expansion", "EXPANSION")};

constexpr auto kInfoArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "field",
     .type = ArgumentType::oneof,
     .flags = Argument::optional,
     .arguments = kInfoFields},
});

constexpr auto kItemArguments = std::array{key_argument(), Argument{.name = "item"}};
constexpr auto kItemsArguments = std::array{key_argument(), kItems};
constexpr auto kScandumpArguments = std::array{key_argument(), kIterator};
constexpr auto kLoadchunkArguments =
    std::array{key_argument(), kIterator, Argument{.name = "data"}};

constexpr CommandSpec bloom_row(CommandSpec row) {
  row.extra_categories = command::category_of(store::Type::bloom);
  row.group = command::CommandGroup::module;
  row.routing = command::Routing::one_slot;
  return row;
}

constexpr auto kBloomRows = std::array{
    bloom_row({.name = "BF.RESERVE",
               .arity = -4,
               .flags = write | denyoom | fast,
               .keys = kKeyInserted,
               .since = "1.0.0",
               .complexity = "O(1)",
               .summary = "Creates an empty Bloom filter with an error rate and a capacity.",
               .arguments = kReserveArguments,
               .handler = &handle_reserve}),
    bloom_row({.name = "BF.ADD",
               .arity = 3,
               .flags = write | denyoom | fast | bundle_write,
               .keys = kKeyInserted,
               .since = "1.0.0",
               .complexity = "O(k), where k is the number of hashes of all layers",
               .summary = "Adds an item to a Bloom filter. Creates the filter if it doesn't exist.",
               .arguments = kItemArguments,
               .element_argument = 2,
               .handler = &handle_add}),
    bloom_row({.name = "BF.MADD",
               .arity = -3,
               .flags = write | denyoom | fast,
               .keys = kKeyInserted,
               .since = "1.0.0",
               .complexity = "O(k) for each item",
               .summary = "Adds items to a Bloom filter. Creates the filter if it doesn't exist.",
               .arguments = kItemsArguments,
               .element_argument = 2,
               .handler = &handle_madd}),
    bloom_row({.name = "BF.INSERT",
               .arity = -4,
               .flags = write | denyoom | fast,
               .keys = kKeyInserted,
               .since = "1.0.0",
               .complexity = "O(k) for each item",
               .summary =
                   "Adds items to a Bloom filter. Can create the filter with the given parameters.",
               .arguments = kInsertArguments,
               .handler = &handle_insert}),
    bloom_row({.name = "BF.EXISTS",
               .arity = 3,
               .flags = readonly | fast,
               .keys = kKeyRead,
               .since = "1.0.0",
               .complexity = "O(k), where k is the number of hashes of all layers",
               .summary = "Tells whether an item may have been added to a Bloom filter.",
               .arguments = kItemArguments,
               .element_argument = 2,
               .handler = &handle_exists}),
    bloom_row({.name = "BF.MEXISTS",
               .arity = -3,
               .flags = readonly | fast,
               .keys = kKeyRead,
               .since = "1.0.0",
               .complexity = "O(k) for each item",
               .summary = "Tells for each item whether it may have been added to a Bloom filter.",
               .arguments = kItemsArguments,
               .element_argument = 2,
               .handler = &handle_mexists}),
    bloom_row({.name = "BF.CARD",
               .arity = 2,
               .flags = readonly | fast,
               .keys = kKeyLooked,
               .since = "2.4.4",
               .complexity = "O(n), where n is the number of layers",
               .summary = "Returns the number of items that a Bloom filter has taken as new.",
               .arguments = kKeyArgument,
               .handler = &handle_card}),
    bloom_row({.name = "BF.INFO",
               .arity = -2,
               .flags = readonly | fast,
               .keys = kKeyLooked,
               .since = "1.0.0",
               .complexity = "O(n), where n is the number of layers",
               .summary = "Returns the capacity, size and counts of a Bloom filter.",
               .arguments = kInfoArguments,
               .handler = &handle_info}),
    bloom_row({.name = "BF.DEBUG",
               .arity = 2,
               .flags = readonly | fast,
               .keys = kKeyLooked,
               .since = "1.0.0",
               .complexity = "O(n), where n is the number of layers",
               .summary = "Describes each layer of a Bloom filter.",
               .arguments = kKeyArgument,
               .handler = &handle_debug}),
    bloom_row({.name = "BF.SCANDUMP",
               .arity = 3,
               .flags = readonly,
               .keys = kKeyRead,
               .since = "1.0.0",
               .complexity = "O(n), where n is the size of the chunk",
               .summary = "Returns the next chunk of a Bloom filter, for BF.LOADCHUNK.",
               .arguments = kScandumpArguments,
               .handler = &handle_scandump}),
    bloom_row({.name = "BF.LOADCHUNK",
               .arity = 4,
               .flags = write | denyoom,
               .keys = kKeyUpdated,
               .since = "1.0.0",
               .complexity = "O(n), where n is the size of the chunk",
               .summary = "Restores a chunk that BF.SCANDUMP has returned.",
               .arguments = kLoadchunkArguments,
               .handler = &handle_loadchunk}),
};

std::span<const CommandSpec> bloom_rows() { return kBloomRows; }

std::unique_ptr<store::RecordValue> create_empty_filter() { return std::make_unique<Filter>(); }

}  // namespace

const TypeModule& type_module() {
  static constexpr TypeModule kModule = {.info = {.type = store::Type::bloom,
                                                  .name = kModuleTypeName,
                                                  .create = &create_empty_filter,
                                                  .are_records = &are_records,
                                                  .render_value = &write_filter_commands},
                                         .commands = {.rows = &bloom_rows,
                                                      .category = "bloom",
                                                      .title = "Bloom filters",
                                                      .module_name = "bf",
                                                      .module_version = 20800},
                                         .rdb = {.module = {.name = kModuleTypeName,
                                                            .version = kRdbVersion,
                                                            .load = &load_rdb,
                                                            .save = &save_rdb},
                                                 .begin_encoding = &begin_encoding},
                                         .http = {.command = "BF.INFO"}};
  return kModule;
}

}  // namespace quoris::types::bloom
