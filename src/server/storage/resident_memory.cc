#include "server/storage/resident_memory.h"

#include <algorithm>
#include <utility>

#include "base/memory_guard.h"
#include "base/units.h"
#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

bool ResidentMemory::keeps_reserve() const {
  return storage_.limits().reserve > 0 && !storage_.is_loading() &&
         !runtime_.upstream().is_active();
}

void ResidentMemory::note_peak() {
  if (!keeps_reserve()) {
    reserve_ = 0;
    counted_before_ = UINT64_MAX;
    return;
  }
  const uint64_t counted = storage_.counted_memory();
  const uint64_t base = std::min(counted, std::exchange(counted_before_, counted));
  const uint64_t buffers = storage_.used_memory() - counted;
  // Keys that grow by more than their buffers come from commands that make room for themselves.
  const uint64_t peak = buffers + std::min(counted - base, buffers);
  if (peak <= peak_) return;
  peak_ = peak;
  if (peak > storage_.limits().buffers) update_reserve();
}

// The measured peak misses a text that was dropped, and the copies that a standby needs.
void ResidentMemory::note_text(uint64_t bytes) {
  if (!keeps_reserve()) return;
  const BufferLimits& limits = storage_.limits();
  const bool is_spooled = raw(storage_.store().partitions()) > 1;
  const uint64_t copies = bytes * (is_spooled ? 8 : 6);
  const uint64_t spare = net_growth(storage_.budget().ceiling(), runtime_.values().maxmemory);
  if (copies > spare + limits.reserve) return;  // the keys would be evicted in vain
  // A standby needs one more. The previous write may still be in the journal and in a peer's queue.
  const uint64_t others = 3 * bytes + limits.buffers + (is_spooled ? limits.spools : 0);
  // The next tick applies it, because the store is in the middle of a change.
  peak_ = std::max(peak_, limits.buffers + net_growth(copies + others, spare));
}

void ResidentMemory::reserve_for_text(uint64_t bytes) {
  const uint64_t before = peak_;
  note_text(bytes);
  if (peak_ == before) return;
  update_reserve();
  if (!storage_.over_memory_limit()) return;
  storage_.memory_limit().go_on_later();
  // Tiny keys take long to evict, and a full sync is better than a write that times out.
  const auto timeout_ms = static_cast<uint64_t>(runtime_.values().request_timeout_ms);
  awaited_until_ns_ = runtime_.env().clock.monotonic_ns() + timeout_ms * kNsPerMs / 4;
}

bool ResidentMemory::is_awaited() const {
  return storage_.memory_limit().is_evicting() &&
         runtime_.env().clock.monotonic_ns() < awaited_until_ns_;
}

void ResidentMemory::update_reserve() {
  const BufferLimits& limits = storage_.limits();
  const uint64_t observed = std::max({peak_, earlier_peak_, limits.buffers}) - limits.buffers;
  reserve_ = std::min(std::max(observed, initial_reserve(runtime_.values())), limits.reserve);
  const auto rule = storage_.memory_limit().eviction_rule();
  if (!rule || !rule->expiring_only || reserve_ == 0) return;
  // Keys with a TTL keep two thirds of the room that the others leave. Otherwise a new session or
  // lock could be evicted at once, far below `maxmemory`.
  uint64_t room = net_growth(runtime_.values().maxmemory, storage_.counted_memory());
  for (const store::ColdBytes& keys : store::sample_cold_bytes(
           storage_.store(), *rule, 3 * reserve_, runtime_.env().rng, runtime_.now_ms())) {
    room += keys.bytes;
  }
  reserve_ = std::min(reserve_, room / 3);
}

void ResidentMemory::end_turn() {
  note_peak();
  check_after(2 * storage_.limits().free_pages);
}

void ResidentMemory::tick() {
  // A daily job that writes large values should find the reserve still there.
  constexpr uint64_t kPeriodNs = kNsPerSecond * 25 * 3600;
  const uint64_t period = runtime_.env().clock.monotonic_ns() / kPeriodNs;
  if (std::exchange(period_, period) != period) earlier_peak_ = std::exchange(peak_, 0);
  if (keeps_reserve()) update_reserve();
  runtime_.host().refresh_send_queues();
  storage_.budget().update();
  check_after(kMiB / 4);
}

void ResidentMemory::check_after(uint64_t turnover) {
  Host& host = runtime_.host();
  const uint64_t now = host.thread_heap_turnover();
  if (now - checked_turnover_ < turnover) [[likely]]
    return;
  checked_turnover_ = now;
  const AllocatorStats stats = host.allocator_stats();
  storage_.budget().note_allocator(stats);
  const BufferLimits& limits = storage_.limits();
  if (stats.resident + limits.headroom < limits.resident) return;
  if (stats.free_pages > limits.free_pages) host.purge_allocator();
  if (runtime_.gate().allows(GateAction::maintain)) storage_.defragmentation().begin_if_due(stats);
}

}  // namespace quoris::server
