// The limits of the heap and of the stored data that follow from `memory-limit` and `maxmemory`.
// Pure.
#pragma once

#include <cstdint>

#include "base/units.h"
#include "server/settings/settings.h"

namespace quoris::server {

// Stands for no limit, and leaves room for sums.
inline constexpr uint64_t kNoHeapLimit = uint64_t{1} << 60;

// What `memory-limit` keeps for everything outside the heap. Near the limit, a node unmaps its code
// whenever that takes more than kResidentCodeBytes, so the size of the program does not matter. The
// rest is for stacks, static data, free pages, and code that runs before the next check.
inline constexpr uint64_t kCodeAndStackBytes = 19 * kMiB;
inline constexpr uint64_t kResidentCodeBytes = 8 * kMiB;

struct HeapLimits {
  uint64_t ceiling = kNoHeapLimit;
  uint64_t data = kNoHeapLimit;
  uint64_t data_with_margin = kNoHeapLimit;
  // The limits of the data for writes that run on a full node (Growth in base/memory_guard.h).
  uint64_t growth = kNoHeapLimit;
  uint64_t consumer_growth = kNoHeapLimit;
  uint64_t working = 0;    // what a node that is full of data keeps free for requests
  bool is_raised = false;  // `maxmemory` is too high for the process to stay within `memory-limit`
};

struct HeapState {
  uint64_t overhead = 0;       // the allocator's fragmentation and metadata
  uint64_t accepted_data = 0;  // data that the ceiling must stay above
  uint64_t kept_buffers = 0;   // the backlog and the journal, which don't drain
};

[[nodiscard]] HeapLimits heap_limits(const SettingValues& values, const HeapState& state = {});

}  // namespace quoris::server
