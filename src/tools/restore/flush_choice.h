// Finds the flush that `--before-flush` means.
//
// Unless it is a transaction, a cluster's flush reaches each partition on its own, with a version
// of its own, and may miss some partitions. Each partition is restored up to its own part of the
// flush. A partition that the flush missed is restored up to the first part.
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "base/result.h"
#include "tools/restore/timeline.h"

namespace quoris::tools::restore {

struct FlushFilter {
  std::optional<int64_t> until_ms = std::nullopt;  // later flushes don't count
  std::set<DbIndex> databases = {};                // nor do flushes of others; empty: all count
};

struct ChosenFlush {
  Bounds bounds;
  int64_t time_ms = 0;  // of its first part
  BatchId batch{0};     // if it was a transaction
  std::set<DbIndex> databases;
  size_t missed = 0;                   // partitions
  std::optional<int64_t> previous_ms;  // of the last part of an earlier flush
  bool is_certain = false;             // false: it may have been a swap of empty databases
};

// Returns the last flush. `parts` may come from several replicas. Errors: not_found if there is no
// flush; invalid_argument if its parts can't be told from those of another flush.
[[nodiscard]] Result<ChosenFlush> choose_flush(std::vector<FlushPart> parts, uint16_t partitions,
                                               const FlushFilter& filter);

}  // namespace quoris::tools::restore
