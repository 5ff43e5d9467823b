#include "server/storage/resident_memory.h"

#include <algorithm>
#include <utility>

#include "base/units.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

void ResidentMemory::note_peak() {
  const MemoryBudget& budget = storage_.budget();
  reserve_ = 0;
  if (budget.reserve == 0 || storage_.is_loading() || runtime_.upstream().is_active()) {
    counted_before_ = UINT64_MAX;
    return;
  }
  const uint64_t counted = storage_.counted_memory();
  const uint64_t base = std::min(counted, std::exchange(counted_before_, counted));
  const uint64_t buffers = storage_.used_memory() - counted;
  // Keys that grow by more than their buffers come from commands that make room for themselves.
  peak_ = std::max(peak_, buffers + std::min(counted - base, buffers));
  const uint64_t needed = std::max({peak_, earlier_peak_, budget.buffers}) - budget.buffers;
  reserve_ = std::min(needed, budget.reserve);
}

void ResidentMemory::end_turn() {
  note_peak();
  check_after(2 * storage_.budget().free_pages);
}

void ResidentMemory::tick() {
  // A daily job that writes large values should find the reserve still there.
  constexpr uint64_t kPeriodNs = kNsPerSecond * 25 * 3600;
  const uint64_t period = runtime_.env().clock.monotonic_ns() / kPeriodNs;
  if (std::exchange(period_, period) != period) earlier_peak_ = std::exchange(peak_, 0);
  check_after(kMiB / 4);
}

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
