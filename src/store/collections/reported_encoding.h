// The encoding that OBJECT ENCODING reports: the one that Redis 7.4 has with the same limits.
//
// Pure.
#pragma once

#include <string_view>

#include "store/collections/collection_limits.h"
#include "store/entry.h"

namespace quoris::store {

// A list is a "listpack" if it would fit one node of a quicklist now, whatever it held before.
// Reads its items only if it is about that large.
[[nodiscard]] std::string_view reported_encoding(const Entry& entry,
                                                 const CollectionLimits& limits);

}  // namespace quoris::store
