// MemoryBudget: decides what fits into `memory-limit`.
//
// The available memory is the ceiling, less the measured heap and the kernel's send queues, less
// the promises: copies that accepted work has yet to make. Nobody has a fixed share. When a request
// doesn't fit, the budget frees garbage, and then ends the largest holders of the lowest priority.
// The request is refused if the asker itself would be next. docs/internals/memory.md.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "base/memory_guard.h"
#include "server/settings/heap_limits.h"

namespace quoris {
struct AllocatorStats;
}

namespace quoris::server {

class Runtime;
class Storage;

// The lowest priority is shed first.
enum class MemoryPriority : uint8_t {
  client,
  protected_client,  // CLIENT NO-EVICT, and followers
  index_build,
  index,
  replication,  // committed work, which is never shed
};

// Something that can be ended to free memory.
struct MemoryHolder {
  MemoryPriority priority = MemoryPriority::client;
  uint64_t bytes = 0;
  std::function<void()> shed;  // frees the memory before it returns, and destroys no other holder
};

class MemoryHolders {
 public:
  virtual ~MemoryHolders() = default;

  // Appends the holders that can be shed at this moment, which may be in the middle of a command.
  virtual void list_holders(std::vector<MemoryHolder>& holders) = 0;
};

struct MemoryAsker {
  MemoryPriority priority = MemoryPriority::client;
  uint64_t held = 0;  // at least what list_holders() reports for it, so that it never sheds itself
};

class MemoryBudget {
 public:
  // Smaller holders are never shed, so that a node without memory can still be read and emptied.
  static constexpr uint64_t kSmallHolderBytes = 64 << 10;

  MemoryBudget(Runtime& runtime, Storage& storage) : runtime_(runtime), storage_(storage) {}

  // Returns the limit of the heap.
  [[nodiscard]] uint64_t ceiling() const { return limits_.ceiling; }

  // Returns the limit of the stored data: `maxmemory`, or else a little less than the ceiling.
  [[nodiscard]] uint64_t data_limit() const { return limits_.data; }

  // The same for data that was accepted before or elsewhere, as at a restart or on a standby.
  [[nodiscard]] uint64_t data_limit_with_margin() const { return limits_.data_with_margin; }

  // Returns the limit of the data for a write that Redis runs on a full node.
  [[nodiscard]] uint64_t growth_limit(Growth kind) const {
    return kind == Growth::consumer ? limits_.consumer_growth : limits_.growth;
  }

  [[nodiscard]] uint64_t working_memory() const { return limits_.working; }

  // A smaller store is surely below the data limit, which spares each command the measuring.
  [[nodiscard]] uint64_t unchecked_store_bytes() const { return unchecked_store_bytes_; }

  [[nodiscard]] uint64_t available() const;

  // Returns how much must be freed before `bytes` can be allocated.
  [[nodiscard]] uint64_t shortage(uint64_t bytes = 0) const;

  [[nodiscard]] uint64_t promised() const { return promised_; }

  // Returns true if `bytes` may be allocated now. It reserves nothing: MemoryPromise does. Holders
  // are shed only if that is enough, or if the heap is above the ceiling already.
  [[nodiscard]] bool take(uint64_t bytes, const MemoryAsker& asker = {});

  // Frees deleted values until `bytes` fit, and returns whether they do. It first notices the send
  // queues that have drained.
  bool free_garbage_for(uint64_t bytes);

  // Called before an allocation, also by take(). Pages that were freed in the last seconds
  // would otherwise stay resident beside the new ones.
  void release_free_pages_for(uint64_t bytes);

  void add_holders(MemoryHolders& holders);
  void remove_holders(MemoryHolders& holders);

  // Accepts the present data, which may exceed the limits. The ceiling stays above it until it has
  // shrunk, so that it can be read, replicated and deleted.
  void accept_present_data();

  // Lowers the ceiling by the allocator's overhead, as far as that is more than usual.
  void note_allocator(const AllocatorStats& stats);

  // Computes the limits again. Called by the node's timer, and when the settings have changed.
  void update();

 private:
  friend class MemoryPromise;

  [[nodiscard]] uint64_t taken() const;
  [[nodiscard]] bool shed_for(uint64_t bytes, const MemoryAsker& asker);
  void release_code_for(uint64_t bytes);

  Runtime& runtime_;
  Storage& storage_;
  HeapLimits limits_;
  uint64_t unchecked_store_bytes_ = 0;
  uint64_t promised_ = 0;
  uint64_t overhead_ = 0;
  uint64_t accepted_data_ = 0;
  uint64_t purged_bytes_ = 0;  // all that had ever been freed at the last release of free pages
  bool is_shedding_ = false;
  std::vector<MemoryHolders*> holders_;
};

// Keeps memory free for allocations that are still to come.
class MemoryPromise {
 public:
  explicit MemoryPromise(MemoryBudget& budget) : budget_(budget) {}

  ~MemoryPromise() { set(0); }

  MemoryPromise(const MemoryPromise&) = delete;
  MemoryPromise& operator=(const MemoryPromise&) = delete;

  void set(uint64_t bytes) {
    budget_.promised_ += bytes - bytes_;
    bytes_ = bytes;
  }

  [[nodiscard]] uint64_t bytes() const { return bytes_; }

 private:
  MemoryBudget& budget_;
  uint64_t bytes_ = 0;
};

}  // namespace quoris::server
