// Loads the function libraries of a backup into the target.
#pragma once

#include <string>
#include <vector>

#include "tools/common/filler.h"

namespace quoris::tools {

// Loads none if only some keys are selected.
// The error lists the libraries that were refused. REQUIRES: all keys are written and settled.
[[nodiscard]] Status load_libraries(Filler& filler, std::vector<std::string> libraries,
                                    const LineSink& print);

}  // namespace quoris::tools
