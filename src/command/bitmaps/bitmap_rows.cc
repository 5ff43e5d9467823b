// Rows of the bitmap commands.
#include <array>

#include "base/text.h"
#include "command/bitmaps/bitmap_commands.h"
#include "command/row_parts.h"
#include "command/table.h"

namespace quoris::command {

namespace {

// BITFIELD only reads if all its operations are GET.
bool find_bitfield_key(const CommandTable&, std::span<const std::string_view> arguments,
                       std::vector<FoundKey>& keys) {
  bool reads = true;
  for (size_t index = 2; index < arguments.size() && reads;) {
    const size_t following = arguments.size() - index - 1;
    if (equals_ignoring_case(arguments[index], "GET") && following >= 2) {
      index += 3;
    } else if (equals_ignoring_case(arguments[index], "OVERFLOW") && following >= 1) {
      index += 2;
    } else {
      reads = false;
    }
  }
  const int flags = reads ? key_ro | key_access : key_rw | key_access | key_update;
  keys.push_back({.position = 1, .flags = static_cast<uint16_t>(flags)});
  return true;
}

constexpr auto kSetbitArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "offset", .type = ArgumentType::integer},
    {.name = "value", .type = ArgumentType::integer},
});

constexpr auto kGetbitArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "offset", .type = ArgumentType::integer},
});

constexpr auto kBitcountHistory = std::to_array<HistoryNote>({
    {"7.0.0", "Options `BYTE` and `BIT`."},
});

constexpr auto kIndexUnit = std::to_array<Argument>({
    word("byte", "BYTE"),
    word("bit", "BIT"),
});

constexpr auto kIndex = std::to_array<Argument>({
    {.name = "start", .type = ArgumentType::integer},
    {.name = "end", .type = ArgumentType::integer},
    {.name = "index_unit",
     .type = ArgumentType::oneof,
     .since = "7.0.0",
     .flags = Argument::optional,
     .arguments = kIndexUnit},
});

constexpr auto kBitcountArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "index",
     .type = ArgumentType::block,
     .flags = Argument::optional,
     .arguments = kIndex},
});

constexpr auto kEndIndex = std::to_array<Argument>({
    {.name = "end", .type = ArgumentType::integer},
    {.name = "index_unit",
     .type = ArgumentType::oneof,
     .since = "7.0.0",
     .flags = Argument::optional,
     .arguments = kIndexUnit},
});

constexpr auto kIndex2 = std::to_array<Argument>({
    {.name = "start", .type = ArgumentType::integer},
    {.name = "end_index",
     .type = ArgumentType::block,
     .flags = Argument::optional,
     .arguments = kEndIndex},
});

constexpr auto kBitposArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "bit", .type = ArgumentType::integer},
    {.name = "index",
     .type = ArgumentType::block,
     .flags = Argument::optional,
     .arguments = kIndex2},
});

constexpr auto kBitopKeys = std::to_array<KeySpec>({
    keys_at(2, key_ow | key_update),
    keys_at(3, key_ro | key_access, -1),
});

constexpr auto kBitopArguments = std::to_array<Argument>({
    {.name = "operation"},
    key_argument("destkey"),
    {.name = "key", .type = ArgumentType::key, .key_spec_index = 1, .flags = Argument::multiple},
});

constexpr auto kBitfieldKeys = std::to_array<KeySpec>({
    {.notes = "This command allows both access and modification of the key",
     .flags = key_rw | key_access | key_update | key_variable_flags},
});

constexpr auto kEncodingOffset = std::to_array<Argument>({
    {.name = "encoding"},
    {.name = "offset", .type = ArgumentType::integer},
});

constexpr auto kWrapSatFail = std::to_array<Argument>({
    word("wrap", "WRAP"),
    word("sat", "SAT"),
    word("fail", "FAIL"),
});

constexpr auto kEncodingOffsetValue = std::to_array<Argument>({
    {.name = "encoding"},
    {.name = "offset", .type = ArgumentType::integer},
    {.name = "value", .type = ArgumentType::integer},
});

constexpr auto kEncodingOffsetIncrement = std::to_array<Argument>({
    {.name = "encoding"},
    {.name = "offset", .type = ArgumentType::integer},
    {.name = "increment", .type = ArgumentType::integer},
});

constexpr auto kWriteOperation = std::to_array<Argument>({
    {.name = "encoding_offset_value",
     .type = ArgumentType::block,
     .token = "SET",
     .arguments = kEncodingOffsetValue},
    {.name = "encoding_offset_increment",
     .type = ArgumentType::block,
     .token = "INCRBY",
     .arguments = kEncodingOffsetIncrement},
});

constexpr auto kWrite = std::to_array<Argument>({
    {.name = "wrap_sat_fail",
     .type = ArgumentType::oneof,
     .token = "OVERFLOW",
     .flags = Argument::optional,
     .arguments = kWrapSatFail},
    {.name = "write_operation", .type = ArgumentType::oneof, .arguments = kWriteOperation},
});

constexpr auto kOperation = std::to_array<Argument>({
    {.name = "encoding_offset",
     .type = ArgumentType::block,
     .token = "GET",
     .arguments = kEncodingOffset},
    {.name = "write", .type = ArgumentType::block, .arguments = kWrite},
});

constexpr auto kBitfieldArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "operation",
     .type = ArgumentType::oneof,
     .flags = Argument::optional | Argument::multiple,
     .arguments = kOperation},
});

constexpr auto kBitfieldRoArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "encoding_offset",
     .type = ArgumentType::block,
     .token = "GET",
     .flags = Argument::optional | Argument::multiple | Argument::multiple_token,
     .arguments = kEncodingOffset},
});

constexpr auto kBitmapRows = std::to_array<CommandSpec>({
    {.name = "SETBIT",
     .arity = 4,
     .flags = write | denyoom | bundle_write,
     .extra_categories = cat_bitmap,
     .keys = kKeyReadUpdated,
     .group = CommandGroup::bitmap,
     .routing = Routing::one_slot,
     .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "Sets or clears a bit of a string, and returns what it was.",
     .arguments = kSetbitArguments,
     .handler = &handle_setbit},
    {.name = "GETBIT",
     .arity = 3,
     .flags = readonly | fast,
     .extra_categories = cat_bitmap,
     .keys = kKeyRead,
     .group = CommandGroup::bitmap,
     .routing = Routing::one_slot,
     .since = "2.2.0",
     .complexity = "O(1)",
     .summary = "Reads a bit of a string.",
     .arguments = kGetbitArguments,
     .handler = &handle_getbit},
    {.name = "BITCOUNT",
     .arity = -2,
     .flags = readonly,
     .extra_categories = cat_bitmap,
     .keys = kKeyRead,
     .group = CommandGroup::bitmap,
     .routing = Routing::one_slot,
     .since = "2.6.0",
     .complexity = "O(N), N being the bytes in the range",
     .summary = "Counts the bits that are set.",
     .history = kBitcountHistory,
     .arguments = kBitcountArguments,
     .handler = &handle_bitcount},
    {.name = "BITPOS",
     .arity = -3,
     .flags = readonly,
     .extra_categories = cat_bitmap,
     .keys = kKeyRead,
     .group = CommandGroup::bitmap,
     .routing = Routing::one_slot,
     .since = "2.8.7",
     .complexity = "O(N), N being the bytes in the range",
     .summary = "Finds the first bit that is set, or clear.",
     .history = kBitcountHistory,
     .arguments = kBitposArguments,
     .handler = &handle_bitpos},
    {.name = "BITOP",
     .arity = -4,
     .flags = write | denyoom,
     .extra_categories = cat_bitmap,
     .keys = kBitopKeys,
     .group = CommandGroup::bitmap,
     .routing = Routing::one_slot,
     .since = "2.6.0",
     .complexity = "O(N), N being the bytes of all strings",
     .summary = "Stores the AND, OR, XOR, NOT, DIFF, DIFF1, ANDOR or ONE of strings.",
     .arguments = kBitopArguments,
     .handler = &handle_bitop},
    {.name = "BITFIELD",
     .arity = -2,
     .flags = write | denyoom,
     .extra_categories = cat_bitmap,
     .keys = kBitfieldKeys,
     .group = CommandGroup::bitmap,
     .routing = Routing::one_slot,
     .since = "3.2.0",
     .complexity = "O(1) for each operation",
     .summary = "Reads, sets and increments integers of any width within a string.",
     .arguments = kBitfieldArguments,
     .key_finder = &find_bitfield_key,
     .handler = &handle_bitfield},
    {.name = "BITFIELD_RO",
     .arity = -2,
     .flags = readonly | fast,
     .extra_categories = cat_bitmap,
     .keys = kKeyRead,
     .group = CommandGroup::bitmap,
     .routing = Routing::one_slot,
     .since = "6.0.0",
     .complexity = "O(1) for each operation",
     .summary = "Reads integers of any width within a string.",
     .arguments = kBitfieldRoArguments,
     .handler = &handle_bitfield_ro},
});

}  // namespace

std::span<const CommandSpec> bitmap_command_rows() { return kBitmapRows; }

}  // namespace quoris::command
