// The command line of `quoris import`.
#include <utility>

#include "tools/common/arguments.h"
#include "tools/import/import.h"

namespace quoris::tools::importing {

namespace {

constexpr LineForm kForm = {
    .command = "import",
    .usage =
        "usage: quoris import FILE|DIR --to HOST:PORT [--replace] [--user NAME] [--password WORD]",
    .no_paths = "name a file or directory",
    .paths_max = 1};

constexpr std::string_view kAbout =
    "Writes the keys of Redis's or Valkey's files into a running server or cluster, through\n"
    "the given node. FILE is a dump.rdb or an appendonly.aof, DIR an appendonlydir or\n"
    "the data directory of redis-server. Files may be gzipped.\n";

}  // namespace

std::string help_text() {
  return help_for(kForm, kAbout) +
         "\nExit status: 0 if everything was imported, 3 if something was skipped, 1 on failure.\n";
}

Result<Options> parse_options(std::span<const std::string> arguments) {
  Result<Arguments> parsed = parse_arguments(arguments, kForm);
  if (!parsed) return parsed.error();
  return Options{.path = parsed->shows_help ? std::string() : std::move(parsed->paths.front()),
                 .filler = std::move(parsed->filler),
                 .shows_help = parsed->shows_help};
}

}  // namespace quoris::tools::importing
