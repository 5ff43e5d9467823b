// The command line of `quoris restore`.
#include <utility>

#include "restore/arguments.h"
#include "restore/restore.h"

namespace quoris::restore {

namespace {

constexpr LineForm kForm = {.command = "restore",
                            .usage = "usage: quoris restore DIR... --to HOST:PORT [option]...",
                            .no_paths = "say which directories",
                            .flags = {"--partial", "--newest", "--users", "--settings"}};

constexpr std::string_view kAbout =
    "Writes the keys and functions of a backup into a running server or cluster. DIR is a backup\n"
    "from `quoris backup`: its directory, its file, or - for standard input. DIR may also be the\n"
    "data directory of a stopped node, or a copy from scripts/backup; name one for each member.\n";

}  // namespace

std::string help_text() {
  return help_for(kForm, kAbout) +
         "  --users          also restores the users of a backup from `quoris backup`\n"
         "  --settings       also restores its cluster-wide settings\n"
         "  --partial        restores what there is, if the directories don't hold all keys\n"
         "  --newest         rolls no partition back, even if transactions are then not whole\n";
}

Result<Options> parse_options(std::span<const std::string> arguments) {
  Result<Arguments> parsed = parse_arguments(arguments, kForm);
  if (!parsed) return parsed.error();
  return Options{.directories = std::move(parsed->paths),
                 .filler = std::move(parsed->filler),
                 .is_partial = parsed->flags.contains("--partial"),
                 .takes_newest = parsed->flags.contains("--newest"),
                 .restores_users = parsed->flags.contains("--users"),
                 .restores_settings = parsed->flags.contains("--settings"),
                 .shows_help = parsed->shows_help};
}

}  // namespace quoris::restore
