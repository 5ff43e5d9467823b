#include "server/settings/heap_limits.h"

#include <algorithm>

#include "base/memory_guard.h"
#include "server/settings/buffer_limits.h"

namespace quoris::server {
namespace {

// A `memory-limit` that lacks its unit must leave enough to log in and correct it.
constexpr uint64_t kCeilingMin = 12 * kMiB;
constexpr uint64_t kWorkingMemoryMax = 256 * kMiB;

}  // namespace

HeapLimits heap_limits(const SettingValues& values, const HeapState& state) {
  const uint64_t limit = values.memory_limit == 0 ? kNoHeapLimit : values.memory_limit;
  const uint64_t maxmemory = std::min(values.maxmemory, kNoHeapLimit);
  const uint64_t usual_overhead = limit / 32;
  const uint64_t heap =
      std::clamp(net_growth(limit, kCodeAndStackBytes + usual_overhead), kCeilingMin, kNoHeapLimit);
  const uint64_t working = std::clamp(limit / 16, kMiB, kWorkingMemoryMax);

  HeapLimits limits{.working = working};
  limits.ceiling = heap - std::min(net_growth(state.overhead, usual_overhead), heap / 2);
  const uint64_t kept_buffers = std::min(state.kept_buffers, heap / 2);
  const uint64_t compact_data = std::min(heap - working, heap - kept_buffers - working / 2);
  // Deletes turn data into fragmentation. So that counts only once it has taken half of the
  // working memory, and writes can follow deletes at once.
  const uint64_t default_data = std::min(compact_data, limits.ceiling - working / 2);
  // Accepted data moves these limits only if they can't have let it in, or each restart would.
  const bool is_oversized = state.accepted_data > std::max(maxmemory, heap - working) + working / 2;
  const uint64_t full = std::max(maxmemory, is_oversized ? state.accepted_data : 0);
  limits.growth = std::max(full, default_data) + working / 4;
  limits.consumer_growth = std::max(full, compact_data) + working / 8 * 3;
  if (maxmemory == 0) {
    limits.data = default_data;
    limits.data_with_margin = heap - working / 2;
  } else {
    limits.data = maxmemory;
    // A full source evicts after the write that needs the memory, so its standby must take more.
    const uint64_t margin = std::max(net_growth(limit, maxmemory) / 2, usual_overhead);
    limits.data_with_margin =
        maxmemory + std::min({buffer_limits(values).headroom / 2, margin, maxmemory});
    limits.is_raised = maxmemory + working / 2 > heap;
    uint64_t above = working / (limits.is_raised ? 1 : 2);
    // Where the keys alone may fill `memory-limit`, nothing is gained by starving the clients.
    if (maxmemory + working > limit) above = std::max(working, kCeilingMin) + state.kept_buffers;
    limits.ceiling = std::max(limits.ceiling, maxmemory + above);
  }
  // The further accepted data is above the limit, the less that limit can be enforced. So its reads
  // and its replication get more of their usual buffers.
  const uint64_t accepted = state.accepted_data + working / 2;
  const uint64_t excess = net_growth(accepted, std::max(heap, limits.ceiling));
  const uint64_t buffers = excess == 0 ? 0 : std::min(excess, buffer_limits(values).headroom);
  limits.ceiling = std::max(limits.ceiling, accepted + buffers);
  return limits;
}

}  // namespace quoris::server
