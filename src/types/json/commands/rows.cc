// The rows of the JSON commands. `since` is the version of RedisJSON.
#include <array>

#include "command/row_parts.h"
#include "command/type_commands.h"
#include "types/json/commands/handlers.h"

namespace quoris::types::json {

namespace {

namespace rows {

using command::Argument;
using command::ArgumentType;
using command::CommandSpec;
using command::key_argument;

constexpr Argument integer(std::string_view name, uint8_t flags = Argument::none) {
  return {.name = name, .type = ArgumentType::integer, .flags = flags};
}

constexpr Argument layout(std::string_view name, std::string_view token) {
  return {.name = name, .token = token, .flags = Argument::optional};
}

constexpr Argument group(std::string_view name, ArgumentType type, uint8_t flags,
                         std::span<const Argument> arguments) {
  return {.name = name, .type = type, .flags = flags, .arguments = arguments};
}

constexpr Argument kPath{.name = "path"};
constexpr Argument kOptionalPath{.name = "path", .flags = Argument::optional};
constexpr Argument kValue{.name = "value"};
constexpr Argument kValues{.name = "value", .flags = Argument::multiple};

constexpr auto kKeyOptionalPath = std::array{key_argument(), kOptionalPath};
constexpr auto kKeyPath = std::array{key_argument(), kPath};
constexpr auto kKeyPathValue = std::array{key_argument(), kPath, kValue};
constexpr auto kKeyPathNumber =
    std::array{key_argument(), kPath, Argument{.name = "value", .type = ArgumentType::floating}};
constexpr auto kConditions = std::array{command::word("nx", "NX"), command::word("xx", "XX")};
constexpr auto kSet =
    std::array{key_argument(), kPath, kValue,
               group("condition", ArgumentType::oneof, Argument::optional, kConditions)};
constexpr auto kGet =
    std::array{key_argument(), layout("indent", "INDENT"), layout("newline", "NEWLINE"),
               layout("space", "SPACE"),
               Argument{.name = "path", .flags = Argument::optional | Argument::multiple}};
constexpr auto kMget = std::array{command::kKeysArgument[0], kPath};
constexpr auto kMset =
    std::array{group("triplet", ArgumentType::block, Argument::multiple, kKeyPathValue)};
constexpr auto kStrappend = std::array{key_argument(), kOptionalPath, kValue};
constexpr auto kArrappend = std::array{key_argument(), kPath, kValues};
constexpr auto kArrinsert = std::array{key_argument(), kPath, integer("index"), kValues};
constexpr auto kArrtrim = std::array{key_argument(), kPath, integer("start"), integer("stop")};
constexpr auto kRange = std::array{integer("start"), integer("stop", Argument::optional)};
constexpr auto kArrindex = std::array{
    key_argument(), kPath, kValue, group("range", ArgumentType::block, Argument::optional, kRange)};
constexpr auto kPathIndex = std::array{kPath, integer("index", Argument::optional)};
constexpr auto kArrpop = std::array{
    key_argument(), group("target", ArgumentType::block, Argument::optional, kPathIndex)};

constexpr auto kMgetKeys =
    std::array{command::keys_at(1, command::key_ro | command::key_access, -2)};
// Its reply depends on the stored values, so it needs read permission as the other writes do.
constexpr auto kMsetKeys = std::array{
    command::keys_at(1, command::key_rw | command::key_access | command::key_update, -1, 3)};
constexpr auto kSecondKeyRead =
    std::array{command::keys_at(2, command::key_ro | command::key_access)};

constexpr uint32_t kReads = command::readonly;
constexpr uint32_t kShrinks = command::write;
constexpr uint32_t kGrows = command::write | command::denyoom;

struct Row {
  std::string_view name = {};
  int16_t arity = 0;
  uint32_t flags = 0;
  std::span<const Argument> arguments = {};
  void (*handler)(command::DataContext&) = nullptr;
  std::string_view summary = {};
  std::string_view since = "1.0.0";
  // By default the first argument is the key. Even a write tells something about the document.
  std::span<const command::KeySpec> keys = {};
};

constexpr CommandSpec spec_of(const Row& row) {
  const std::span<const command::KeySpec> first_key =
      row.flags == kReads ? command::kKeyRead : command::kKeyReadUpdated;
  return {.name = row.name,
          .arity = row.arity,
          .flags = row.flags,
          .extra_categories = command::category_of(store::Type::json),
          .keys = row.keys.empty() ? first_key : row.keys,
          .group = command::CommandGroup::module,
          .routing = command::Routing::one_slot,
          .since = row.since,
          .complexity = "O(N), N being the size of the values that are visited, read or written",
          .summary = row.summary,
          .arguments = row.arguments,
          .handler = row.handler};
}

constexpr CommandSpec split_by_key(CommandSpec spec) {
  spec.routing = command::Routing::scattered;
  spec.split = command::Split::by_key;
  spec.merge = command::Merge::concatenate;
  return spec;
}

constexpr auto kDebugSubcommands = std::array{
    spec_of({"MEMORY", -3, kReads, kKeyOptionalPath, &handle_debug_memory,
             "Returns the memory of JSON values in bytes.", "1.0.0", kSecondKeyRead}),
    CommandSpec{.name = "HELP",
                .arity = 2,
                .flags = command::loading | command::stale,
                .extra_categories = command::category_of(store::Type::json),
                .group = command::CommandGroup::module,
                .since = "1.0.0",
                .complexity = "O(1)",
                .summary = "Lists the subcommands of JSON.DEBUG.",
                .handler = &handle_debug_help},
};

constexpr auto kRows = std::array{
    spec_of({"JSON.SET", -4, kGrows | command::bundle_write, kSet, &handle_set,
             "Sets the JSON values at a path."}),
    spec_of(
        {"JSON.GET", -2, kReads, kGet, &handle_get, "Returns the values at paths as JSON text."}),
    split_by_key(
        spec_of({"JSON.MGET", -3, kReads, kMget, &handle_mget,
                 "Returns the values at one path of several documents.", "1.0.0", kMgetKeys})),
    spec_of({"JSON.MSET", -4, kGrows, kMset, &handle_mset,
             "Sets values in several documents atomically.", "2.6.0", kMsetKeys}),
    spec_of({"JSON.MERGE", -4, kGrows, kKeyPathValue, &handle_merge,
             "Applies a JSON Merge Patch to the values at a path.", "2.6.0"}),
    spec_of({"JSON.DEL", -2, kShrinks, kKeyOptionalPath, &handle_del,
             "Deletes the values at a path, or the whole key."}),
    spec_of(
        {"JSON.FORGET", -2, kShrinks, kKeyOptionalPath, &handle_del, "Is an alias of JSON.DEL."}),
    spec_of({"JSON.CLEAR", -2, kShrinks, kKeyOptionalPath, &handle_clear,
             "Empties arrays and objects, and sets numbers to 0.", "2.0.0"}),
    spec_of({"JSON.TYPE", -2, kReads, kKeyOptionalPath, &handle_type,
             "Returns the types of the values at a path."}),
    spec_of({"JSON.RESP", -2, kReads, kKeyOptionalPath, &handle_resp,
             "Returns the values at a path as nested RESP arrays."}),
    spec_of({"JSON.TOGGLE", 3, kShrinks, kKeyPath, &handle_toggle, "Negates booleans.", "2.0.0"}),
    spec_of({"JSON.NUMINCRBY", 4, kShrinks, kKeyPathNumber, &handle_numincrby, "Adds to numbers."}),
    spec_of(
        {"JSON.NUMMULTBY", 4, kShrinks, kKeyPathNumber, &handle_nummultby, "Multiplies numbers."}),
    spec_of({"JSON.NUMPOWBY", 4, kShrinks, kKeyPathNumber, &handle_numpowby,
             "Raises numbers to a power."}),
    spec_of({"JSON.STRLEN", -2, kReads, kKeyOptionalPath, &handle_strlen,
             "Returns the lengths of strings in bytes."}),
    spec_of({"JSON.STRAPPEND", -3, kGrows, kStrappend, &handle_strappend, "Appends to strings."}),
    spec_of({"JSON.OBJLEN", -2, kReads, kKeyOptionalPath, &handle_objlen,
             "Returns how many members objects have."}),
    spec_of({"JSON.OBJKEYS", -2, kReads, kKeyOptionalPath, &handle_objkeys,
             "Returns the names of the members of objects."}),
    spec_of({"JSON.ARRLEN", -2, kReads, kKeyOptionalPath, &handle_arrlen,
             "Returns the lengths of arrays."}),
    spec_of({"JSON.ARRINDEX", -4, kReads, kArrindex, &handle_arrindex,
             "Returns the first index of a value in arrays."}),
    spec_of(
        {"JSON.ARRAPPEND", -4, kGrows, kArrappend, &handle_arrappend, "Appends values to arrays."}),
    spec_of({"JSON.ARRINSERT", -5, kGrows, kArrinsert, &handle_arrinsert,
             "Inserts values into arrays at an index."}),
    spec_of({"JSON.ARRPOP", -2, kShrinks, kArrpop, &handle_arrpop,
             "Removes and returns an element of arrays."}),
    spec_of({"JSON.ARRTRIM", 5, kShrinks, kArrtrim, &handle_arrtrim,
             "Trims arrays to a range of indexes."}),
    CommandSpec{.name = "JSON.DEBUG",
                .arity = -2,
                .group = command::CommandGroup::module,
                .since = "1.0.0",
                .complexity = "Depends on the subcommand",
                .summary = "Commands that inspect JSON documents.",
                .subcommands = kDebugSubcommands},
};

}  // namespace rows

}  // namespace

std::span<const command::CommandSpec> command_rows() { return rows::kRows; }

}  // namespace quoris::types::json
