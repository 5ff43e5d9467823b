// Marks a read of the spools or of a search index. It may overtake hints, so it can always be
// batched, and it does not make its partitions count as used.
#pragma once

#include "base/consistency.h"

namespace quoris::member {

// The read's write level. Other requests never have it, because ANY is sent as QUORUM.
inline constexpr Level kKeylessRead = Level::any;

}  // namespace quoris::member
