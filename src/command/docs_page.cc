#include "command/docs_page.h"

#include <array>

#include "command/modules.h"
#include "command/syntax.h"

namespace quoris::command {

namespace {

struct GroupTitle {
  CommandGroup group;
  std::string_view title;
};

// In the order of the page.
constexpr auto kGroupTitles = std::to_array<GroupTitle>({
    {CommandGroup::string, "Strings"},
    {CommandGroup::list, "Lists"},
    {CommandGroup::set, "Sets"},
    {CommandGroup::sorted_set, "Sorted sets"},
    {CommandGroup::hash, "Hashes"},
    {CommandGroup::stream, "Streams"},
    {CommandGroup::module, ""},  // one section for each module
    {CommandGroup::search, ""},
    {CommandGroup::bitmap, "Bitmaps"},
    {CommandGroup::hyperloglog, "HyperLogLog"},
    {CommandGroup::geo, "Geo"},
    {CommandGroup::generic, "Keys"},
    {CommandGroup::transactions, "Transactions"},
    {CommandGroup::pubsub, "Publish and subscribe"},
    {CommandGroup::scripting, "Scripts"},
    {CommandGroup::connection, "Connection"},
    {CommandGroup::cluster, "Cluster"},
    {CommandGroup::sentinel, "Sentinel"},
    {CommandGroup::server, "Server"},
});
static_assert(kGroupTitles.size() == static_cast<size_t>(CommandGroup::module) + 1);

std::string_view routing_text(const CommandSpec& row) {
  switch (row.routing) {
    case Routing::node_local:
      return "this node";
    case Routing::one_slot:
      return row.group == CommandGroup::search ? "all slots" : "one slot";
    case Routing::scattered:
      return "all slots";
  }
  return "";
}

// A bar would end the table's cell, in code too.
std::string cell(std::string_view text) {
  std::string escaped;
  for (const char c : text) {
    if (c == '|') escaped += '\\';
    escaped += c;
  }
  return escaped;
}

// Redis marks an argument by a "!" in these texts, for pages that show it otherwise.
std::string without_marks(std::string_view replaced_by) {
  std::string text;
  for (const char c : replaced_by) {
    if (c != '!' || !text.ends_with('`')) text += c;
  }
  return text;
}

void append_row(const Command& command, CommandGroup group, const BuiltinModule* owner,
                std::string& page) {
  const CommandSpec& row = *command.spec;
  if (row.group != group || (row.handler == nullptr && row.node_handler == nullptr)) return;
  if (module_of(command.categories) != owner) return;
  page += "| `" + cell(syntax_line(command)) + "` | " + cell(row.summary);
  if (!row.replaced_by.empty())
    page += " Use " + cell(without_marks(row.replaced_by)) + " instead.";
  page += " | " + std::string(row.since) + " | " + std::string(routing_text(row)) + " |\n";
}

// `owner` is null except for the commands of a module.
void append_section(const CommandTable& table, const GroupTitle& section,
                    const BuiltinModule* owner, std::string& page) {
  std::string rows;
  for (const Command* command : table.commands()) {
    append_row(*command, section.group, owner, rows);
    for (const Command* subcommand : command->subcommands) {
      append_row(*subcommand, section.group, owner, rows);
    }
  }
  if (rows.empty()) return;
  page += "\n## " + std::string(section.title) + "\n\n";
  page += "| command | what it does | since | in a cluster |\n";
  page += "| --- | --- | --- | --- |\n";
  page += rows;
}

}  // namespace

std::string commands_markdown(const CommandTable& table) {
  std::string page =
      "# Commands\n\n"
      "Generated from the command table (the files `*_rows.cc` below `src`); do not edit.\n\n"
      "*Since* is the release of Redis that brought the command, or of Quoris (0.x) for its own\n"
      "commands. *In a cluster* says where a command runs: on *this node*, the one that was "
      "asked;\n"
      "on the primary of *one slot*, or as a transaction if it has\n"
      "[keys in several](clients.md#several-keys); or split among the primaries of *all slots*\n"
      "that it concerns. Square brackets mark optional arguments, and angle brackets choices.\n";
  for (const GroupTitle& entry : kGroupTitles) {
    if (!entry.title.empty()) {
      append_section(table, entry, nullptr, page);
      continue;
    }
    for (const BuiltinModule& each : builtin_modules()) {
      append_section(table, {entry.group, each.title}, &each, page);
    }
  }
  return page;
}

}  // namespace quoris::command
