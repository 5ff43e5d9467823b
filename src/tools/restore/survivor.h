// The part of `quoris recover` that tells whether the survivor holds every transaction whole.
//
// The survivor's replicas follow different primaries, so they may end at different moments. The
// new cluster's sequencer finishes each prepared transaction that is known to be committed, and
// drops the others (cluster/data/transactions/commit_log.h). It can't supply a part that never
// reached this node, and it rolls nothing back; `quoris restore` does (cut.h).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/disk.h"
#include "base/key_layout.h"

namespace quoris::tools::restore {

struct Survivor {
  std::vector<std::string> transactions;  // the lines to print
  size_t lacking = 0;                     // partitions without a complete replica in its files
  bool is_sharded = false;                // by its map or by its data
  KeyLayout key_layout{};
};

// Reads the directory, and changes nothing. Blocks.
[[nodiscard]] Survivor inspect_survivor(Disk& disk, const std::string& directory, int64_t now_ms);

}  // namespace quoris::tools::restore
