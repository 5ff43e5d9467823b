// The command line of `quoris restore`.
#include "tools/restore/moment.h"
#include "tools/restore/restore.h"

namespace quoris::tools::restore {

Syntax syntax() {
  return {
      .command = "restore",
      .usage = "DIR...|--remote NAME:PATH --to HOST:PORT [option]...",
      .about =
          "Writes the keys and functions of a backup into a running server or cluster, and\n"
          "verifies them. DIR is a backup from `quoris backup`: its directory, its file, or -\n"
          "for standard input. DIR may also be the data directory of a stopped node, or a\n"
          "copy from scripts/backup; name one for each member.\n",
      .flags = {
          kToFlag,
          kRemoteFlag,
          kReplaceFlag,
          kNoVerifyFlag,
          {"until", "TIME",
           "restores the state at that time, from `backup --follow` or data directories. "
           "TIME is Unix seconds, or like "
           "'2026-03-01 13:30 +01' or '10 minutes ago'"},
          {"before-flush", "",
           "restores the state before the last FLUSHALL or FLUSHDB; with --until, before the last "
           "one up to that time"},
          {"writer", "NAME", "with --remote: chooses among states that can't be ordered"},
          {"match", "PATTERN", "restores only keys that match, and no functions; may be repeated"},
          {"db", "NUMBER", "restores only that database, and no functions; may be repeated"},
          {"dry-run", "", "says what would be restored, and writes nothing; --to is optional"},
          {"users", "", "also restores the users of a backup from `quoris backup`"},
          {"settings", "", "also restores its cluster-wide settings"},
          {"partial", "", "restores the available keys, even if the directories lack some"},
          {"newest", "", "keeps the newest writes, even if that restores part of a transaction"}}};
}

Result<Options> parse_options(const Arguments& arguments) {
  const Result<std::string> remote = arguments.remote();
  if (!remote) return remote.error();
  if (arguments.operands.empty() == remote->empty())
    return arguments.error("name a backup or data directories, or else --remote");
  const Result<Filler::Options> filler = filler_options(arguments);
  if (!filler) return filler.error();
  Options options{.directories = arguments.operands,
                  .filler = *filler,
                  .remote = *remote,
                  .writer = arguments.last("writer"),
                  .is_partial = arguments.has("partial"),
                  .takes_newest = arguments.has("newest"),
                  .restores_users = arguments.has("users"),
                  .restores_settings = arguments.has("settings"),
                  .is_before_flush = arguments.has("before-flush")};
  for (const std::string& value : arguments.all("until")) {
    if (options.until) return arguments.error("--until is given twice");
    options.until = value;
    if (!is_time(value)) return arguments.error("--until needs " + std::string(kTimeForms));
  }
  if (!options.writer.empty() && remote->empty()) return arguments.error("--writer needs --remote");
  if (options.takes_newest && options.has_moment()) {
    return arguments.error("--newest can't be combined with --until or --before-flush");
  }
  return options;
}

}  // namespace quoris::tools::restore
