// ResidentMemory: watches the memory that the allocator holds beyond what is allocated.
//
// Freed pages normally return to the system within two seconds, which is too slow for a full node
// under large writes. So near the budget's limit they are returned at once, and defragmentation
// starts without delay. Asking the allocator takes tens of microseconds, so it is asked only after
// some megabytes have been allocated or freed.
#pragma once

#include <cstdint>

namespace quoris::server {

class Runtime;
class Storage;

class ResidentMemory {
 public:
  ResidentMemory(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Called after each event loop turn and each slice of background work.
  void end_turn();

  // Called by the node's timer, so that padding() is current on a quiet node too.
  void tick();

  // Returns AllocatorStats::padding at the last check.
  [[nodiscard]] uint64_t padding() const { return padding_; }

 private:
  void check_after(uint64_t turnover);

  Runtime& runtime_;
  Storage& storage_;
  uint64_t checked_turnover_ = 0;
  uint64_t padding_ = 0;
};

}  // namespace quoris::server
