// Tests single documents against a simple filter, in any order.
//
// A walk through a vector graph meets a few thousand documents. If many documents pass the filter,
// testing those is much cheaper than listing all matches first.
#pragma once

#include <cstddef>
#include <optional>

#include "search/query/slice.h"
#include "search/query/sources.h"

namespace quoris::search::matching {

// Estimates the matches from a sample. Returns nothing if they should be listed instead.
// REQUIRES: the sources are open.
[[nodiscard]] std::optional<size_t> estimate_for_probing(const Slice& slice, Sources& sources);

// It also knows documents beyond the sources' round. REQUIRES: there was an estimate.
[[nodiscard]] bool probe(Sources& sources, NodeIndex index, DocId doc, Work& work);

}  // namespace quoris::search::matching
