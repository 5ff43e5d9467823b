// FT.CONFIG, which has RediSearch's names for the `search-*` settings.
#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "admin/commands/config_commands.h"
#include "admin/rows/rows.h"
#include "base/text.h"
#include "command/data_context.h"
#include "command/help.h"
#include "search/host.h"
#include "search/schema/errors.h"
#include "server/exec/node_context.h"

namespace quoris::server {
namespace {

void handle_ft_config_get(command::DataContext& context) {
  std::vector<search::ConfigOption> options = search::config_options(
      context.search() == nullptr ? search::QuerySettings() : context.search()->query_settings());
  std::erase_if(options, [&context](const search::ConfigOption& option) {
    return !glob_match(context.argument(2), option.name, true);
  });
  resp::ReplyWriter& reply = context.reply();
  const bool is_map = reply.protocol() == resp::Protocol::resp3;
  is_map ? reply.map(options.size()) : reply.array(options.size());
  for (const search::ConfigOption& option : options) {
    if (!is_map) reply.array(2);
    reply.bulk(option.name);
    reply.bulk_integer(option.value);
  }
}

void handle_ft_config_set(NodeContext& context) {
  const std::string name = to_upper(search::excerpt(context.argument(2)));
  const std::vector<search::ConfigOption> defaults = search::config_options({});
  const auto option = std::ranges::find(defaults, name, &search::ConfigOption::name);
  if (option == defaults.end() || option->setting.empty()) {
    return context.reply().error(
        search::schema_errors::unsupported("FT.CONFIG SET " + name).message);
  }
  // Applications lift a limit with -1 or a huge number. Its default is the most that it can be.
  const int64_t number = parse_int64(context.argument(3)).value_or(0);
  const bool is_lifted = name.starts_with("MAX") && (number == -1 || number > option->value);
  const std::string most = std::to_string(option->value);
  const Settings::Change change{.name = option->setting,
                                .value = is_lifted ? std::string_view(most) : context.argument(3)};
  change_settings(context, {&change, 1});
}

void handle_ft_config_help(NodeContext& context) {
  static constexpr std::string_view kLines[] = {
      "GET <pattern>",
      "    Returns the limits and defaults of queries.",
      "SET <option> <value>",
      "    Sets DEFAULT_DIALECT, TIMEOUT, MAXSEARCHRESULTS or MAXAGGREGATERESULTS on all nodes.",
  };
  command::reply_help(context.reply(), "FT.CONFIG", kLines);
}

constexpr auto kSearchOptionPattern =
    std::to_array<command::Argument>({{.name = "option", .type = command::ArgumentType::pattern}});
constexpr auto kSearchOptionAndValue =
    std::to_array<command::Argument>({{.name = "option"}, {.name = "value"}});

// SET changes the queries of all users, so @search doesn't include it.
constexpr auto kSearchConfigSubcommands = std::to_array<command::CommandSpec>({
    {.name = "GET",
     .arity = -3,
     .flags = command::readonly,
     .extra_categories = command::cat_search,
     .group = command::CommandGroup::search,
     .since = "2.0.0",
     .complexity = "O(1)",
     .summary = "Returns the limits and defaults of queries.",
     .arguments = kSearchOptionPattern,
     .handler = &handle_ft_config_get},
    {.name = "SET",
     .arity = 4,
     .flags = command::admin | command::noscript | command::loading | command::stale,
     .group = command::CommandGroup::search,
     .since = "2.0.0",
     .complexity = "O(1)",
     .summary = "Changes a limit or a default of queries on all nodes.",
     .arguments = kSearchOptionAndValue,
     .node_handler = &handle_ft_config_set},
    {.name = "HELP",
     .arity = 2,
     .flags = command::loading | command::stale,
     .group = command::CommandGroup::search,
     .since = "2.0.0",
     .complexity = "O(1)",
     .summary = "Explains the subcommands.",
     .node_handler = &handle_ft_config_help},
});

constexpr auto kSearchConfigRows = std::to_array<command::CommandSpec>({
    {.name = "FT.CONFIG",
     .arity = -2,
     .group = command::CommandGroup::search,
     .since = "2.0.0",
     .complexity = "Depends on the subcommand",
     .summary = "Commands on the settings of queries.",
     .subcommands = kSearchConfigSubcommands},
});

}  // namespace

std::span<const command::CommandSpec> search_config_rows() { return kSearchConfigRows; }

}  // namespace quoris::server
