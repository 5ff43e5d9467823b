// Rows of the HyperLogLog commands.
#include <array>

#include "command/hyperloglog/hyperloglog_commands.h"
#include "command/row_parts.h"
#include "command/table.h"

namespace quoris::command {

namespace {

constexpr auto kPfaddKeys = std::to_array<KeySpec>({
    keys_at(1, key_rw | key_insert),
});

constexpr auto kPfaddArguments = std::to_array<Argument>({
    key_argument(),
    {.name = "element", .flags = Argument::optional | Argument::multiple},
});

constexpr auto kPfcountKeys = std::to_array<KeySpec>({
    {.notes = "RW because it may change the internal representation of the key, and propagate to "
              "replicas",
     .flags = key_rw | key_access,
     .last_key = -1},
});

constexpr auto kPfcountArguments = std::to_array<Argument>({
    {.name = "key", .type = ArgumentType::key, .key_spec_index = 0, .flags = Argument::multiple},
});

constexpr auto kPfmergeKeys = std::to_array<KeySpec>({
    keys_at(1, key_rw | key_access | key_insert),
    keys_at(2, key_ro | key_access, -1),
});

constexpr auto kPfmergeArguments = std::to_array<Argument>({
    key_argument("destkey"),
    {.name = "sourcekey",
     .type = ArgumentType::key,
     .key_spec_index = 1,
     .flags = Argument::multiple},
});

constexpr auto kPfdebugKeys = std::to_array<KeySpec>({
    keys_at(2, key_rw | key_access),
});

constexpr auto kPfdebugArguments = std::to_array<Argument>({
    {.name = "subcommand"},
    key_argument(),
});

constexpr auto kHyperloglogRows = std::to_array<CommandSpec>({
    {.name = "PFADD",
     .arity = -2,
     .flags = write | denyoom | fast | batched_write,
     .extra_categories = cat_hyperloglog,
     .keys = kPfaddKeys,
     .group = CommandGroup::hyperloglog,
     .routing = Routing::one_slot,
     .since = "2.8.9",
     .complexity = "O(1) for each element",
     .summary = "Adds elements to a HyperLogLog.",
     .arguments = kPfaddArguments,
     .handler = &handle_pfadd},
    {.name = "PFCOUNT",
     .arity = -2,
     .flags = readonly,
     .extra_categories = cat_hyperloglog,
     .keys = kPfcountKeys,
     .group = CommandGroup::hyperloglog,
     .routing = Routing::one_slot,
     .since = "2.8.9",
     .complexity = "O(N), N being the number of keys",
     .summary =
         "Estimates how many different elements were added, to one key or to several together.",
     .arguments = kPfcountArguments,
     .handler = &handle_pfcount},
    {.name = "PFMERGE",
     .arity = -2,
     .flags = write | denyoom,
     .extra_categories = cat_hyperloglog,
     .keys = kPfmergeKeys,
     .group = CommandGroup::hyperloglog,
     .routing = Routing::one_slot,
     .since = "2.8.9",
     .complexity = "O(N), N being the number of keys",
     .summary = "Merges HyperLogLogs into one.",
     .arguments = kPfmergeArguments,
     .handler = &handle_pfmerge},
    {.name = "PFDEBUG",
     .arity = 3,
     .flags = write | denyoom | admin,
     .extra_categories = cat_hyperloglog,
     .keys = kPfdebugKeys,
     .group = CommandGroup::hyperloglog,
     .routing = Routing::one_slot,
     .since = "2.8.9",
     .complexity = "N/A",
     .summary = "Shows or changes how a HyperLogLog is stored, for tests.",
     .is_syscmd = true,
     .arguments = kPfdebugArguments,
     .handler = &handle_pfdebug},
    {.name = "PFSELFTEST",
     .arity = 1,
     .flags = admin,
     .extra_categories = cat_hyperloglog,
     .group = CommandGroup::hyperloglog,
     .routing = Routing::node_local,
     .since = "2.8.9",
     .complexity = "N/A",
     .summary = "Tests the counting of HyperLogLogs.",
     .is_syscmd = true,
     .handler = &handle_pfselftest},
});

}  // namespace

std::span<const CommandSpec> hyperloglog_command_rows() { return kHyperloglogRows; }

}  // namespace quoris::command
