// The command line of `quoris restore`.
#include <utility>

#include "base/text.h"
#include "tools/common/arguments.h"
#include "tools/restore/moment.h"
#include "tools/restore/restore.h"

namespace quoris::tools::restore {

namespace {

constexpr LineForm kForm = {
    .command = "restore",
    .usage = "usage: quoris restore DIR... --to HOST:PORT [option]...",
    .no_paths = "name a backup or data directories",
    .flags = {"--partial", "--newest", "--users", "--settings", "--before-flush", "--dry-run"},
    .valued_flags = {"--until", "--match", "--db"}};

constexpr std::string_view kAbout =
    "Writes the keys and functions of a backup into a running server or cluster. DIR is a backup\n"
    "from `quoris backup`: its directory, its file, or - for standard input. DIR may also be the\n"
    "data directory of a stopped node, or a copy from scripts/backup; name one for each member.\n";

Status take_value(const std::string& flag, const std::string& value, Options& options) {
  Filler::Selection& selection = options.filler.selection;
  if (flag == "--match") {
    selection.patterns.push_back(value);
  } else if (flag == "--db") {
    const std::optional<uint64_t> number = parse_uint64(value);
    if (!number || *number >= UINT16_MAX) return usage_error(kForm, "--db needs a database number");
    selection.databases.insert(static_cast<DbIndex>(*number));
  } else {
    if (options.until) return usage_error(kForm, "--until is given twice");
    options.until = value;
    if (!is_time(value)) return usage_error(kForm, "--until needs " + std::string(kTimeForms));
  }
  return ok();
}

}  // namespace

std::string help_text() {
  return help_for(kForm, kAbout) +
         "  --until TIME     restores the state at that time, from data directories. TIME is Unix\n"
         "                   seconds, or like '2026-03-01 13:30 +01' or '10 minutes ago'\n"
         "  --before-flush   restores the state before the last FLUSHALL or FLUSHDB; with "
         "--until,\n"
         "                   before the last one up to that time\n"
         "  --match PATTERN  restores only keys that match, and no functions; may be repeated\n"
         "  --db NUMBER      restores only that database, and no functions; may be repeated\n"
         "  --dry-run        says what would be restored, and writes nothing; --to is optional\n"
         "  --users          also restores the users of a backup from `quoris backup`\n"
         "  --settings       also restores its cluster-wide settings\n"
         "  --partial        restores the available keys, even if the directories lack some\n"
         "  --newest         keeps the newest writes, even if that restores part of a "
         "transaction\n";
}

Result<Options> parse_options(std::span<const std::string> arguments) {
  Result<Arguments> parsed = parse_arguments(arguments, kForm);
  if (!parsed) return parsed.error();
  Options options{.directories = std::move(parsed->paths),
                  .filler = std::move(parsed->filler),
                  .is_partial = parsed->flags.contains("--partial"),
                  .takes_newest = parsed->flags.contains("--newest"),
                  .restores_users = parsed->flags.contains("--users"),
                  .restores_settings = parsed->flags.contains("--settings"),
                  .is_before_flush = parsed->flags.contains("--before-flush"),
                  .shows_help = parsed->shows_help};
  options.filler.is_dry_run = parsed->flags.contains("--dry-run");
  for (const auto& [flag, value] : parsed->values) {
    if (Status taken = take_value(flag, value, options); !taken) return taken.error();
  }
  if (options.takes_newest && options.has_moment()) {
    return usage_error(kForm, "--newest can't be combined with --until or --before-flush");
  }
  return options;
}

}  // namespace quoris::tools::restore
