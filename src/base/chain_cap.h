// Bounds one ByteChain while code that knows no limit writes to it.
//
// Once the cap is exceeded, the chain discards bytes instead of growing. Writers notice nothing and
// gaps stay valid, but the content is meaningless and size() may shrink: the owner must clear it.
// The chain consults the cap only when it needs a new block, so appending costs nothing extra.
#pragma once

#include <cstddef>
#include <utility>

#include "base/byte_chain.h"

namespace quoris {

// Only the innermost cap of a thread is in force.
class ChainCap {
 public:
  ChainCap(const ByteChain& chain, size_t size_max)
      : chain_(chain), size_max_(size_max), outer_(std::exchange(innermost(), this)) {}

  ~ChainCap() { innermost() = outer_; }

  ChainCap(const ChainCap&) = delete;
  ChainCap& operator=(const ChainCap&) = delete;

  [[nodiscard]] bool is_exceeded() const { return is_exceeded_; }

  // For ByteChain, before it grows by at least `count` bytes. Returns whether it must not.
  [[nodiscard]] static bool refuses(const ByteChain& chain, size_t count) {
    const ChainCap* const cap = innermost();
    if (cap == nullptr || &cap->chain_ != &chain) return false;
    if (chain.size() + count > cap->size_max_) cap->is_exceeded_ = true;
    return cap->is_exceeded_;
  }

 private:
  static const ChainCap*& innermost() {
    thread_local const ChainCap* cap = nullptr;
    return cap;
  }

  const ByteChain& chain_;
  size_t size_max_;
  const ChainCap* outer_;
  mutable bool is_exceeded_ = false;  // set on behalf of the chain
};

}  // namespace quoris
