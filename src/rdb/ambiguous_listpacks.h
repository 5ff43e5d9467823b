// Finds encoded values that only some servers can read safely (rdb/dialect.h). Pure.
#pragma once

#include <string_view>

#include "rdb/value_types.h"

namespace quoris::rdb {

// Returns true if a listpack in the value has an element with two forms. That may be a deleted
// entry of a stream. `value` is what follows the type's byte.
[[nodiscard]] bool has_ambiguous_listpack(ValueType type, std::string_view value);

}  // namespace quoris::rdb
