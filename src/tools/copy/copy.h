// `quoris copy`: copies a live server or cluster into another, and verifies the result.
#pragma once

#include <functional>

#include "tools/common/arguments.h"

namespace quoris::tools::copying {

struct Options {
  Endpoint source;
  Endpoint target;
  // The command line as it applies to each side: --source-sni is the source's --sni.
  Arguments source_arguments = {};
  Arguments target_arguments = {};
  KeySelection selection = {};
  bool follows = false;
  bool only_checks = false;
  bool overwrites = false;
  bool copies_indexes = true;
  bool checks_padding = true;  // see Side::take_padding()
};

struct Environment {
  Client::Edge source;
  Client::Edge target;
  std::function<bool()> is_stopping;  // the operator has asked to finish
  LineSink print;
};

[[nodiscard]] Syntax syntax();
[[nodiscard]] Result<Options> parse_options(const Arguments& arguments);

// Returns true if both sides are equal, or if --check has no warning.
[[nodiscard]] Result<bool> run(const Environment& environment, const Options& options);

}  // namespace quoris::tools::copying
