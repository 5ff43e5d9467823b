#include "server/settings/settings_page.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "server/settings/setting_row.h"

namespace quoris::server {
namespace {

constexpr std::string_view kIntroduction = R"(# Settings

<!-- Made by `quoris docs settings`; change src/server/settings/settings_rows.cc instead. -->

A setting can be given

- as a flag: `quoris --port 7001 --save 3600 1 300 100`. Its words go up to the next `--name`; a
  value that begins with two dashes needs an equals sign: `--requirepass=--secret`;
- in the environment: `QUORIS_PORT=7001`, upper case, `_` for `-`. What Kubernetes and Docker put
  there for a service called `quoris` (`QUORIS_PORT=tcp://...`) is passed over, and so are
  `QUORIS_VERSION`, `QUORIS_HOME` and `QUORIS_USER`;
- in a config file, `quoris path/quoris.conf`, in the syntax of redis.conf: a name and its words per
  line, `#` before comments, quotes as in redis-cli, `include path` for another file or for all that
  match (`conf.d/*.conf`, in the order of their names; a path is relative to where the server was
  started). `--include path` reads one as well. `quoris -` reads the file from standard input;
- while running: `CONFIG SET port 7001`. `CONFIG REWRITE` writes the values in force back into the
  config file, and keeps its comments and order.

A flag wins over the environment, the environment over the file, the file over the default. Unknown
names and bad values end the start with a line for each and exit status 1; an unknown variable in
the environment is a warning. `quoris check-config path/quoris.conf` reads the settings as a start
would and starts nothing.

Names and values are those of redis.conf where Redis has the setting. Settings of a redis.conf that
change nothing here (`rdbcompression`, `dbfilename`) are named in one warning; those that change
what the file means (`loadmodule`, `cluster-enabled`) end the start, unless they are off
(`cluster-enabled no`).

In a cluster some settings are kept in its map. `CONFIG SET` changes them there, one at a time, and
all nodes follow, also those that join later; `rack` and `weight` are about the node that is asked.
If the start of a node says something else than the map, it is warned, and the map counts.

Sizes in bytes take a unit: `k` 1000, `kb` 1024, `m`, `mb`, `g`, `gb` accordingly. What 64 bits
don't hold is refused, where Redis would take it for another number. Relative paths are relative to
the directory where the server was started; CONFIG REWRITE writes `data-dir`, `logfile` and
`pidfile` as absolute paths.
)";

std::string default_of(const SettingRow& row) {
  static const SettingValues defaults;
  const std::string text = format_setting(row, defaults);
  return text.empty() ? "none" : fmt::format("`{}`", text);
}

// In lines of at most kColumns.
std::string wrapped(std::string_view text) {
  constexpr size_t kColumns = 100;
  std::string lines;
  size_t column = 0;
  while (!text.empty()) {
    const std::string_view word = text.substr(0, text.find(' '));
    text.remove_prefix(std::min(word.size() + 1, text.size()));
    if (column > 0) {
      const bool fits = column + 1 + word.size() <= kColumns;
      lines += fits ? ' ' : '\n';
      column = fits ? column + 1 : 0;
    }
    lines += word;
    column += word.size();
  }
  return lines;
}

std::string section(const SettingRow& row) {
  std::string text;
  if (!row.alias.empty()) text += fmt::format("Also `{}`. ", row.alias);
  text += fmt::format("Default: {}. Values: {}.", default_of(row), allowed_values(row));
  if (row.has(in_map)) {
    text += " Kept in a cluster's map.";
  } else if (row.is_fixed()) {
    text += " Fixed after the start.";
  }
  return fmt::format("\n### {}\n\n{}\n\n{}\n", row.name, wrapped(text), wrapped(row.help));
}

}  // namespace

std::string settings_page() {
  std::string page(kIntroduction);
  std::optional<SettingGroup> group;
  for (const SettingRow& row : setting_rows()) {
    if (group != row.group) page += fmt::format("\n## {}\n", group_title(row.group));
    group = row.group;
    page += section(row);
  }
  return page;
}

}  // namespace quoris::server
