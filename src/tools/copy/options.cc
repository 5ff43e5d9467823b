// The command line of `quoris copy`.
#include "tools/copy/copy.h"

namespace quoris::tools::copying {

Syntax syntax() {
  return {
      .command = "copy",
      .usage = "SOURCE TARGET [--follow] [--check] [--overwrite] [option]...",
      .about =
          "Copies all keys, search indexes and functions, and verifies them. Each side is\n"
          "HOST:PORT or a URL, with its own login, of a Redis, Valkey or Quoris server, or\n"
          "of any node of a cluster. It needs neither PSYNC nor CONFIG.\n"
          "With --follow, wait for `ready`, stop the writers, and send SIGTERM or SIGINT.\n"
          "A second signal aborts. Use the target only after exit status 0.\n"
          "Exit status: 0 both sides are equal, 1 differences remain or --check has\n"
          "warnings, 2 refused or failed.\n",
      .operands_max = 2,
      .takes_addresses = true,
      .flags = {{"follow", "", "keeps copying changed keys until SIGTERM or SIGINT"},
                {"check", "", "only says what the source uses and the target lacks"},
                {"overwrite", "", "accepts a target with keys; deletes those the source lacks"},
                {"no-indexes", "", "neither copies nor compares search indexes"},
                {"no-overflow-fail", "", "no BITFIELD uses OVERFLOW FAIL; shortens the pause"}}};
}

Result<Options> parse_options(const Arguments& arguments) {
  if (arguments.operands.size() != 2) return arguments.error("name a source and a target");
  Result<Endpoint> source = arguments.endpoint({arguments.operands[0]}, Login::prefer_url);
  if (!source) return source.error();
  Result<Endpoint> target = arguments.endpoint({arguments.operands[1]}, Login::prefer_url);
  if (!target) return target.error();
  source->client.awaits_master = target->client.awaits_master = true;
  return Options{.source = *source,
                 .target = *target,
                 .follows = arguments.has("follow"),
                 .only_checks = arguments.has("check"),
                 .overwrites = arguments.has("overwrite"),
                 .copies_indexes = !arguments.has("no-indexes"),
                 .checks_padding = !arguments.has("no-overflow-fail")};
}

}  // namespace quoris::tools::copying
