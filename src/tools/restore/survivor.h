// The part of `quoris recover` that tells whether the survivor holds every transaction whole.
//
// The survivor's replicas follow different primaries, so they may end at different moments. The
// new cluster's sequencer finishes each prepared transaction that is known to be committed, and
// drops the others (cluster/data/transactions/commit_log.h). It can't supply a part that never
// reached this node, and it rolls nothing back; `quoris restore` does (cut.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/disk.h"

namespace quoris::tools::restore {

// Reads the directory, changes nothing, and returns the lines to print. Blocks.
[[nodiscard]] std::vector<std::string> describe_transactions(Disk& disk,
                                                             const std::string& directory,
                                                             int64_t now_ms);

}  // namespace quoris::tools::restore
