// QueryMemory: the memory that the running queries and the cursors of one node share.
#pragma once

#include <cstddef>
#include <limits>
#include <utility>

#include "base/memory_guard.h"

namespace quoris::search {

// It outlives its leases. Its owner may change the limit and the guard at any time.
struct QueryMemory {
  size_t limit = std::numeric_limits<size_t>::max();
  // Only has_room() is called, because an eviction would change the index under a query.
  const MemoryGuard* guard = nullptr;
  size_t used = 0;
};

// One holder's part of a QueryMemory. Without one, everything is granted.
class MemoryLease {
 public:
  MemoryLease() = default;

  explicit MemoryLease(QueryMemory* memory) : memory_(memory) {}

  MemoryLease(MemoryLease&& other) noexcept
      : memory_(other.memory_), bytes_(std::exchange(other.bytes_, 0)) {}

  MemoryLease& operator=(MemoryLease&& other) noexcept {
    std::swap(memory_, other.memory_);
    std::swap(bytes_, other.bytes_);
    return *this;
  }

  ~MemoryLease() {
    if (memory_ != nullptr) memory_->used -= bytes_;
  }

  // Returns false, and changes nothing, if the growth does not fit.
  [[nodiscard]] bool resize(size_t bytes) {
    if (memory_ != nullptr) {
      if (bytes > bytes_ && bytes > kUncheckedBytes && !fits(bytes)) return false;
      memory_->used += bytes - bytes_;
    }
    bytes_ = bytes;
    return true;
  }

  [[nodiscard]] bool add(size_t bytes) { return resize(bytes_ + bytes); }

  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  // Small queries still work while large ones have taken everything.
  static constexpr size_t kUncheckedBytes = 64 << 10;
  static constexpr size_t kBytesPerGuardCall = 1 << 20;

  [[nodiscard]] bool fits(size_t bytes) const {
    const size_t growth = bytes - bytes_;
    if (memory_->used + growth > memory_->limit) return false;
    return memory_->guard == nullptr || bytes / kBytesPerGuardCall == bytes_ / kBytesPerGuardCall ||
           memory_->guard->has_room(growth + kBytesPerGuardCall);
  }

  QueryMemory* memory_ = nullptr;
  size_t bytes_ = 0;
};

}  // namespace quoris::search
