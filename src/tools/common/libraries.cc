#include "tools/common/libraries.h"

#include <fmt/format.h>

#include <utility>

#include "base/text.h"
#include "resp/refusals.h"

namespace quoris::tools {

// A refused library is tried again while others load: one of those may have replaced a library that
// had a function of the same name.
Status load_libraries(Filler& filler, std::vector<std::string> libraries, const LineSink& print) {
  if (libraries.empty() || !filler.options().selection.is_all()) return ok();
  if (filler.options().is_dry_run) {
    print("dry run: would have " + libraries_summary(libraries.size()));
    return ok();
  }
  uint64_t loaded = 0;
  std::string refusals;
  for (size_t tried = 0; tried != libraries.size();) {
    tried = libraries.size();
    refusals.clear();
    for (std::string& code : std::exchange(libraries, {})) {
      const Result<resp::Value> reply = filler.load_library(code);
      if (!reply) return filler.after_some(reply.error());
      const std::string_view refusal = resp::error_in(*reply);
      if (refusal.empty()) {
        ++loaded;
      } else if (refusal.starts_with("ERR Library ") && refusal.ends_with(" already exists")) {
        print(fmt::format("{}, and was not changed", refusal.substr(refusal.find(' ') + 1)));
      } else {
        refusals +=
            fmt::format("\n{}: {}", quote_for_display(code.substr(0, code.find('\n'))), refusal);
        libraries.push_back(std::move(code));
      }
    }
  }
  if (loaded > 0) {
    if (const Status kept = filler.await_fsync(); !kept) return filler.after_some(kept.error());
    print(libraries_summary(loaded));
  }
  if (libraries.empty()) return ok();
  return Error{Errc::invalid_argument,
               "the keys are restored, but these libraries of functions were refused:" + refusals};
}

}  // namespace quoris::tools
