// The keys of a change as the log shows them: a few of them, escaped and cut.
//
// For `log-debug replication`.
#pragma once

#include <span>
#include <string>

#include "store/mutation.h"

namespace quoris::data {

// REQUIRES: the batch is not empty.
[[nodiscard]] std::string format_keys(std::span<const store::Mutation> batch);

}  // namespace quoris::data
