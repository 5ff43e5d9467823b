// QueryMemory: the memory that the running queries and the cursors of one node share.
#pragma once

#include <cstddef>
#include <limits>
#include <utility>

namespace quoris::search {

// It outlives its leases. Its owner may change the limit at any time.
struct QueryMemory {
  size_t limit = std::numeric_limits<size_t>::max();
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
      const size_t used = memory_->used - bytes_ + bytes;
      if (bytes > bytes_ && bytes > kUncheckedBytes && used > memory_->limit) return false;
      memory_->used = used;
    }
    bytes_ = bytes;
    return true;
  }

  [[nodiscard]] bool add(size_t bytes) { return resize(bytes_ + bytes); }

  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  // Small queries still work while large ones have taken everything.
  static constexpr size_t kUncheckedBytes = 64 << 10;

  QueryMemory* memory_ = nullptr;
  size_t bytes_ = 0;
};

}  // namespace quoris::search
