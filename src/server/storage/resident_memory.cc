#include "server/storage/resident_memory.h"

#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

void ResidentMemory::end_turn() { check_after(2 * storage_.budget().free_pages); }

void ResidentMemory::tick() { check_after(kMiB / 4); }

void ResidentMemory::check_after(uint64_t turnover) {
  Host& host = runtime_.host();
  const uint64_t now = host.thread_heap_turnover();
  if (now - checked_turnover_ < turnover) [[likely]]
    return;
  checked_turnover_ = now;
  const AllocatorStats stats = host.allocator_stats();
  padding_ = stats.padding;
  const MemoryBudget& budget = storage_.budget();
  if (stats.resident + budget.headroom < budget.resident) return;
  if (stats.free_pages > budget.free_pages) host.purge_allocator();
  if (storage_.may_change_data()) storage_.defragmentation().begin_if_due(stats);
}

}  // namespace quoris::server
