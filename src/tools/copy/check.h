// Says beforehand what the source uses and the target lacks. It changes no data.
#pragma once

#include "tools/copy/side.h"

namespace quoris::tools::copying {

// Prints what both sides are, and the warnings. Returns true if there is no warning.
[[nodiscard]] Result<bool> check_compatibility(Side& source, Side& target, const LineSink& print);

}  // namespace quoris::tools::copying
