// The command lines of `quoris restore` and `quoris import`: what both take, read in one place.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "restore/filler.h"

namespace quoris::restore {

// How one of the two differs.
struct LineForm {
  std::string_view command;   // "restore"
  std::string_view usage;     // a line that an error ends with
  std::string_view no_paths;  // the error if no path is named
  size_t paths_max = SIZE_MAX;
  std::array<std::string_view, 2> flags = {};  // further flags, without values
};

struct Arguments {
  std::vector<std::string> paths;
  Filler::Options filler;
  std::set<std::string> flags;  // those of LineForm::flags that were given
  bool shows_help = false;      // the rest was not looked at
};

// `words`: behind the name of the command.
[[nodiscard]] Result<Arguments> parse_arguments(std::span<const std::string> words,
                                                const LineForm& form);

// The usage, `about`, and the flags that both take.
[[nodiscard]] std::string help_for(const LineForm& form, std::string_view about);

}  // namespace quoris::restore
