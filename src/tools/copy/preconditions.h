// The reasons to refuse a copy before anything is written.
#pragma once

#include "tools/copy/side.h"

namespace quoris::tools::copying {

// Leaves the target without feeds.
[[nodiscard]] Status check_preconditions(Side& source, Side& target, bool overwrites);

// Fails unless the side can select the database.
[[nodiscard]] Status check_database(Side& side, DbIndex db);

}  // namespace quoris::tools::copying
