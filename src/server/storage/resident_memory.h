// ResidentMemory: keeps the process's resident size within the memory budget.
//
// Freed pages normally return to the system within two seconds, which is too slow for a full node
// under large writes. So near the budget's limit they are returned at once, and defragmentation
// starts without delay. Asking the allocator takes tens of microseconds, so it is asked only after
// some megabytes have been allocated or freed.
//
// A large value is in memory several times on its way through the node. If such peaks don't fit
// between `maxmemory` and `memory-limit`, a cache keeps the difference free as a *reserve*. A
// small node keeps one from the start, because a replica can't make room while a value arrives.
// It also covers the followers' copies of the largest recent write, here and on an equal standby.
// The reserve must not cause -OOM, so it shrinks with the keys that the policy may evict.
#pragma once

#include <algorithm>
#include <cstdint>

namespace quoris::server {

class Runtime;
class Storage;

class ResidentMemory {
 public:
  ResidentMemory(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Called when the commands of a turn have run, and their buffers are still in use.
  void note_peak();

  // Called for the journal's text of a large write, whether or not it fits.
  void note_text(uint64_t bytes);

  // The same before the write runs. Eviction for a larger reserve then starts at once.
  void reserve_for_text(uint64_t bytes);

  // Returns true while that eviction runs, and the write can still afford to wait for it.
  [[nodiscard]] bool is_awaited() const;

  // Called after each event loop turn and each slice of background work.
  void end_turn();

  // Called by the node's timer, so that a quiet node is checked too.
  void tick();

  // Returns the part of `maxmemory` that eviction keeps free.
  [[nodiscard]] uint64_t reserve() const { return std::max(reserve_, split_reserve_); }

  // Keeps at least this much free, for the tables that a split prepares.
  void reserve_for_split(uint64_t bytes) { split_reserve_ = bytes; }

  // Gives the reserve up until it is next computed. Called when no key can be evicted for it.
  void release_reserve() { reserve_ = split_reserve_ = 0; }

 private:
  [[nodiscard]] bool keeps_reserve() const;
  void update_reserve();
  void check_after(uint64_t turnover);

  Runtime& runtime_;
  Storage& storage_;
  uint64_t checked_turnover_ = 0;
  uint64_t reserve_ = 0;
  uint64_t split_reserve_ = 0;
  uint64_t counted_before_ = UINT64_MAX;  // Storage::counted_memory() after the last turn
  uint64_t peak_ = 0;                     // the most that a turn has added to that, in this period
  uint64_t earlier_peak_ = 0;             // the same in the previous period
  uint64_t period_ = 0;
  uint64_t awaited_until_ns_ = 0;
};

}  // namespace quoris::server
