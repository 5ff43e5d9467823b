// Orders the newest states of a remote's writers, without any backup machine's clock. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "tools/remote/index.h"

namespace quoris::tools::remote {

using IndexList = std::vector<const Index*>;

// Returns true if `later` was written after that index of another writer.
[[nodiscard]] bool has_seen(const Index& later, std::string_view writer, int64_t number);

// A source without ids, such as Redis, counts as the same as any.
[[nodiscard]] bool has_same_source(const Index& one, const Index& other);

// Returns those whose state no other one is known to follow. Only an empty list has none.
[[nodiscard]] IndexList heads_of(const IndexList& indexes);

// Returns null if the heads can't be ordered. Among those of one source its clock decides, unless
// that is far ahead of `now_ms`.
[[nodiscard]] const Index* newest_of(const IndexList& indexes, int64_t now_ms);

}  // namespace quoris::tools::remote
