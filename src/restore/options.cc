// The command line of `quoris restore`.
#include <utility>

#include "restore/arguments.h"
#include "restore/restore.h"

namespace quoris::restore {

namespace {

constexpr LineForm kForm = {
    .command = "restore",
    .usage =
        "usage: quoris restore DIR... --to HOST:PORT [--replace] [--partial] [--newest] "
        "[--user NAME] [--password WORD]",
    .no_paths = "say which directories",
    .flags = {"--partial", "--newest"}};

constexpr std::string_view kAbout =
    "Writes the keys and functions of a backup into a running server or cluster, by way of the\n"
    "node that is named. DIR is a copy of a data directory (scripts/backup), or that of a node\n"
    "that is stopped.\n"
    "Give those of all members of a cluster: of each key the newest copy is taken.\n";

}  // namespace

std::string help_text() {
  return help_for(kForm, kAbout) +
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
                 .shows_help = parsed->shows_help};
}

}  // namespace quoris::restore
