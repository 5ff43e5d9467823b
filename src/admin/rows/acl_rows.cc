// Rows of ACL and its subcommands.
#include <array>

#include "admin/commands/acl_commands.h"
#include "admin/rows/rows.h"
#include "command/row_parts.h"

namespace quoris::server {

using namespace command;  // a row is made of its names: flags, categories, row_parts.h

namespace {

constexpr uint32_t kForAll = noscript | loading | stale;
constexpr uint32_t kForAdmins = kForAll | admin;
constexpr std::string_view kPerUser = "O(N), N being the users";

constexpr auto kUserRuleHistory = std::to_array<HistoryNote>({
    {"6.2.0", "Rules for channels."},
    {"7.0.0", "Selectors, and rules that tell reading keys from writing them."},
});

constexpr Argument kUserName{.name = "username"};
constexpr auto kOneUser = std::array{kUserName};
constexpr auto kSomeUsers = std::array{Argument{.name = "username", .flags = Argument::multiple}};
constexpr auto kUserAndRules = std::to_array<Argument>({
    kUserName,
    {.name = "rule", .flags = Argument::optional | Argument::multiple},
});
constexpr auto kUserAndRequest = std::to_array<Argument>({
    kUserName,
    {.name = "command"},
    {.name = "arg", .flags = Argument::optional | Argument::multiple},
});
constexpr auto kCategoryName =
    std::array{Argument{.name = "categoryname", .flags = Argument::optional}};
constexpr auto kPasswordBits = std::array{
    Argument{.name = "bits", .type = ArgumentType::integer, .flags = Argument::optional}};
constexpr auto kLogOperations = std::to_array<Argument>({
    {.name = "count", .type = ArgumentType::integer},
    word("reset", "RESET"),
});
constexpr auto kLogOperation = std::array{Argument{.name = "operation",
                                                   .type = ArgumentType::oneof,
                                                   .flags = Argument::optional,
                                                   .arguments = kLogOperations}};

constexpr auto kAclSubcommands = std::to_array<CommandSpec>({
    {.name = "CAT",
     .arity = -2,
     .flags = kForAll,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = "O(N), N being the commands",
     .summary = "Lists the categories of commands, or the commands of one.",
     .arguments = kCategoryName,
     .node_handler = &handle_acl_cat},
    {.name = "DELUSER",
     .arity = -3,
     .flags = kForAdmins,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = "O(N), N being the connections",
     .summary = "Removes users, and closes their connections.",
     .arguments = kSomeUsers,
     .node_handler = &handle_acl_deluser},
    {.name = "DRYRUN",
     .arity = -4,
     .flags = kForAdmins,
     .group = CommandGroup::server,
     .since = "7.0.0",
     .complexity = "O(1)",
     .summary = "Checks whether a user may run a command, without running it.",
     .arguments = kUserAndRequest,
     .node_handler = &handle_acl_dryrun},
    {.name = "GENPASS",
     .arity = -2,
     .flags = kForAll,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = "O(1)",
     .summary = "Generates a random password.",
     .arguments = kPasswordBits,
     .node_handler = &handle_acl_genpass},
    {.name = "GETUSER",
     .arity = 3,
     .flags = kForAdmins,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = "O(N), N being the user's rules",
     .summary = "Shows what a user may do.",
     .history = kUserRuleHistory,
     .arguments = kOneUser,
     .node_handler = &handle_acl_getuser},
    {.name = "HELP",
     .arity = 2,
     .flags = loading | stale,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = "O(1)",
     .summary = "Explains the subcommands.",
     .node_handler = &handle_acl_help},
    {.name = "LIST",
     .arity = 2,
     .flags = kForAdmins,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = kPerUser,
     .summary = "Shows all users with their rules, as lines of a config file.",
     .node_handler = &handle_acl_list},
    {.name = "LOAD",
     .arity = 2,
     .flags = kForAdmins,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = kPerUser,
     .summary = "Replaces all users with those in the ACL file.",
     .node_handler = &handle_acl_load},
    {.name = "LOG",
     .arity = -2,
     .flags = kForAdmins,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = "O(N), N being the entries shown",
     .summary = "Shows or clears the log of denied requests and logins.",
     .arguments = kLogOperation,
     .node_handler = &handle_acl_log},
    {.name = "SAVE",
     .arity = 2,
     .flags = kForAdmins,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = kPerUser,
     .summary = "Writes all users into the ACL file.",
     .node_handler = &handle_acl_save},
    {.name = "SETUSER",
     .arity = -3,
     .flags = kForAdmins,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = "O(N), N being the rules given",
     .summary = "Adds a user, or changes what one may do.",
     .history = kUserRuleHistory,
     .arguments = kUserAndRules,
     .node_handler = &handle_acl_setuser},
    {.name = "USERS",
     .arity = 2,
     .flags = kForAdmins,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = kPerUser,
     .summary = "Lists the names of all users.",
     .node_handler = &handle_acl_users},
    {.name = "WHOAMI",
     .arity = 2,
     .flags = kForAll,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = "O(1)",
     .summary = "Returns the user of this connection.",
     .node_handler = &handle_acl_whoami},
});

constexpr auto kAclRows = std::to_array<CommandSpec>({
    {.name = "ACL",
     .arity = -2,
     .group = CommandGroup::server,
     .since = "6.0.0",
     .complexity = "Depends on the subcommand",
     .summary = "Contains the subcommands about users and what they may do.",
     .subcommands = kAclSubcommands},
});

}  // namespace

std::span<const CommandSpec> acl_rows() { return kAclRows; }

}  // namespace quoris::server
