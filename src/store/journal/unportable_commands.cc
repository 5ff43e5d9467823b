#include "store/journal/unportable_commands.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/field_codec.h"
#include "store/catalog_records.h"
#include "store/journal/command_scanner.h"

namespace quoris::store {

namespace {

void move_mark(std::vector<UnportableCommands::Mark>& marks, std::string_view name,
               uint64_t offset) {
  std::erase_if(marks, [name](const auto& mark) { return mark.name == name; });
  marks.push_back({.name = std::string(name), .offset = offset});
}

}  // namespace

bool is_unportable_command(std::string_view name) {
  static constexpr auto kNewer =
      std::to_array<std::string_view>({"EVAL", "HPEXPIREAT", "XCFGSET", "XIDMPRECORD", "XNACK"});
  // The commands of modules have a dot. EVAL only ever wraps a newer command.
  return std::ranges::find(name, '.') != name.end() ||
         std::ranges::find(kNewer, name) != kNewer.end();
}

UnportableCommands UnportableCommands::decode(std::string_view bytes,
                                              const JournalStatus& journal) {
  auto known = decode_fields<UnportableCommands>(bytes).value_or(UnportableCommands());
  if (std::exchange(known.count, journal.header.unportable) < journal.header.unportable) {
    for (const char* const name : {"HPEXPIREAT", "JSON.SET", "BF.ADD"})
      move_mark(known.commands, name, journal.end);
  }
  return known;
}

void UnportableCommands::add_commands(std::string_view text, uint64_t offset) {
  for (CommandScanner scanner; scanner.next(text) == CommandScanner::Found::command;) {
    if (!is_unportable_command(scanner.name())) continue;
    const bool is_definition =
        scanner.name() == "EVAL" && scanner.argument() == kIndexCommandScript;
    move_mark(commands, is_definition ? "FT.CREATE" : scanner.name(), offset);
  }
}

void UnportableCommands::add_full_sync(std::string_view follower, uint64_t offset) {
  move_mark(full_syncs, follower, offset);
  if (full_syncs.size() > kFullSyncsMax) full_syncs.erase(full_syncs.begin());
}

std::vector<std::string> UnportableCommands::sent_to(std::string_view follower) const {
  const auto synced = std::ranges::find(full_syncs, follower, &Mark::name);
  std::vector<std::string> names;
  for (const Mark& command : commands) {
    if (synced == full_syncs.end() || synced->offset <= command.offset)
      names.push_back(command.name);
  }
  return names;
}

}  // namespace quoris::store
