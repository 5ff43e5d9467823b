// The command line of `quoris import`.
#include "tools/import/import.h"

namespace quoris::tools::importing {

Syntax syntax() {
  return {.command = "import",
          .usage = "FILE|DIR --to HOST:PORT [option]...",
          .about =
              "Writes the keys of Redis's or Valkey's files into a running server or cluster, and\n"
              "verifies them. FILE is a dump.rdb or an appendonly.aof, DIR an appendonlydir or\n"
              "the data directory of redis-server. Files may be gzipped.\n"
              "Exit status: 0 everything was imported, 3 something was skipped, 1 failure.\n",
          .operands_max = 1,
          .flags = {kToFlag, kReplaceFlag, kNoVerifyFlag}};
}

Result<Options> parse_options(const Arguments& arguments) {
  if (arguments.operands.empty()) return arguments.error("name a file or directory");
  const Result<Filler::Options> filler = filler_options(arguments);
  if (!filler) return filler.error();
  return Options{.path = arguments.operands.front(), .filler = *filler};
}

}  // namespace quoris::tools::importing
