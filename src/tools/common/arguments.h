// The command lines of the subcommands that connect to a server.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "tools/common/filler.h"

namespace quoris::tools {

// How a subcommand differs.
struct LineForm {
  std::string_view command;   // "restore"
  std::string_view usage;     // a line that an error ends with
  std::string_view no_paths;  // the error if no path is named; empty if none is needed
  size_t paths_max = SIZE_MAX;
  std::array<std::string_view, 6> flags = {};  // further flags, without values
  bool is_reader = false;                      // it takes --from instead of --to and --replace
  std::array<std::string_view, 3> valued_flags = {};
};

struct Arguments {
  std::vector<std::string> paths;
  Filler::Options filler;
  std::set<std::string> flags;  // those of LineForm::flags that were given
  std::vector<std::pair<std::string, std::string>> values;  // of LineForm::valued_flags
  bool shows_help = false;                                  // the rest was not looked at
};

// Returns the error for a wrong command line.
[[nodiscard]] Error usage_error(const LineForm& form, std::string_view what);

// `words`: behind the name of the command.
[[nodiscard]] Result<Arguments> parse_arguments(std::span<const std::string> words,
                                                const LineForm& form);

// The usage, `about`, and the flags that all such subcommands take.
[[nodiscard]] std::string help_for(const LineForm& form, std::string_view about);

// Replaces each redis:// or rediss:// URL by HOST:PORT, and prepends the flags that it implies:
// --tls, --user and --password. Errors never repeat the URL, because it may hold a password.
[[nodiscard]] Result<std::vector<std::string>> expand_urls(std::span<const std::string> words);

}  // namespace quoris::tools
