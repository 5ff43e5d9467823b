// The command line of `quoris copy`.
#include <fmt/format.h>

#include "tools/copy/copy.h"

namespace quoris::tools::copying {

namespace {

Result<Arguments> arguments_of_side(const Arguments& arguments, const std::string& side,
                                    const Endpoint& server) {
  Arguments own = arguments;
  const std::string prefix = side + "-";
  for (const auto& [name, value] : arguments.flags) {
    if (!name.starts_with(prefix)) continue;
    if (!server.uses_tls) {
      return arguments.error(fmt::format("--{} needs a rediss:// URL as the {}", name, side));
    }
    own.flags.emplace_back(name.substr(prefix.size()), value);
  }
  return own;
}

}  // namespace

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
      .flags = {
          {"follow", "", "keeps copying changed keys until SIGTERM or SIGINT"},
          {"check", "", "only says what the source uses and the target lacks"},
          {"overwrite", "", "accepts a target with keys; deletes those the source lacks"},
          {"match", "PATTERN", "copies only keys that match, and no functions; may be repeated"},
          {"db", "NUMBER", "copies only that database, and no functions; may be repeated"},
          {"no-indexes", "", "neither copies nor compares search indexes"},
          {"no-overflow-fail", "", "no BITFIELD uses OVERFLOW FAIL; shortens the pause"},
          {"source-cacert", "FILE", "--cacert for the source alone"},
          {"source-cacertdir", "DIR", "--cacertdir for the source alone"},
          {"source-cert", "FILE", "--cert for the source alone"},
          {"source-key", "FILE", "--key for the source alone"},
          {"source-sni", "NAME", "--sni for the source alone"},
          {"source-no-verify-name", "", "--no-verify-name for the source alone"},
          {"source-insecure", "", "--insecure for the source alone"},
          {"target-cacert", "FILE", "--cacert for the target alone"},
          {"target-cacertdir", "DIR", "--cacertdir for the target alone"},
          {"target-cert", "FILE", "--cert for the target alone"},
          {"target-key", "FILE", "--key for the target alone"},
          {"target-sni", "NAME", "--sni for the target alone"},
          {"target-no-verify-name", "", "--no-verify-name for the target alone"},
          {"target-insecure", "", "--insecure for the target alone"}}};
}

Result<Options> parse_options(const Arguments& arguments) {
  if (arguments.operands.size() != 2) return arguments.error("name a source and a target");
  Result<Endpoint> source = arguments.endpoint({arguments.operands[0]}, Login::prefer_url);
  if (!source) return source.error();
  Result<Endpoint> target = arguments.endpoint({arguments.operands[1]}, Login::prefer_url);
  if (!target) return target.error();
  source->client.awaits_master = target->client.awaits_master = true;
  const Result<Arguments> of_source = arguments_of_side(arguments, "source", *source);
  if (!of_source) return of_source.error();
  const Result<Arguments> of_target = arguments_of_side(arguments, "target", *target);
  if (!of_target) return of_target.error();
  const Result<KeySelection> selection = arguments.selection();
  if (!selection) return selection.error();
  return Options{.source = *source,
                 .target = *target,
                 .source_arguments = *of_source,
                 .target_arguments = *of_target,
                 .selection = *selection,
                 .follows = arguments.has("follow"),
                 .only_checks = arguments.has("check"),
                 .overwrites = arguments.has("overwrite"),
                 .copies_indexes = !arguments.has("no-indexes") && selection->has_indexes(),
                 .checks_padding = !arguments.has("no-overflow-fail")};
}

}  // namespace quoris::tools::copying
