// Formats the first few keys of a change, escaped and truncated, for `log-debug replication`.
#pragma once

#include <span>
#include <string>

#include "store/mutation.h"

namespace quoris::data {

// Returns the batch's first few keys as text for the debug log. REQUIRES: the batch is not empty.
[[nodiscard]] std::string format_keys(std::span<const store::Mutation> batch);

}  // namespace quoris::data
