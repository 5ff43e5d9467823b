// DocId: the number of one version of a document in one node's index.
#pragma once

#include <cstdint>
#include <limits>

namespace quoris::search {

// A changed document gets a new, higher id. Ids begin at 1, and are too wide to run out.
using DocId = uint64_t;

inline constexpr DocId kNoDoc = 0;
// The position of a cursor that has passed its last document.
inline constexpr DocId kEndOfDocs = std::numeric_limits<DocId>::max();

}  // namespace quoris::search
