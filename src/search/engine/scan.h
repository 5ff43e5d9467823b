// The scan of a build, which other builds at the same position can share.
#pragma once

#include <vector>

#include "search/engine/index_set.h"

namespace quoris::search {

// Returns the build whose scan is furthest behind. REQUIRES: there is one.
[[nodiscard]] LiveIndex& last_in_scan(const Rotation& building);

// Both scan a part of one partition. REQUIRES: the index's build has a next_scan().
void scan_alone(const IndexedKeys& keys, LiveIndex& index, Work& work);
// This one stops where it meets another build, and returns the builds that it has advanced.
[[nodiscard]] std::vector<LiveIndex*> scan_together(const IndexedKeys& keys,
                                                    const IndexSet& indexes, LiveIndex& index,
                                                    Work& work);

}  // namespace quoris::search
