// Bounds one ByteChain while code that knows no limit writes to it.
//
// Once the cap is exceeded, the chain discards bytes instead of growing. Writers notice nothing and
// gaps stay valid, but what was appended under the cap is meaningless and size() may shrink: the
// owner must clear the chain, or call roll_back().
// The chain consults the cap only when it needs a new block, so appending costs nothing extra.
#pragma once

#include <algorithm>
#include <cstddef>
#include <utility>

#include "base/byte_chain.h"

namespace quoris {

// Caps nest, and all caps of a chain are in force.
class ChainCap {
 public:
  ChainCap(ByteChain& chain, size_t size_max)
      : chain_(chain),
        size_before_(chain.size()),
        size_max_(size_max),
        outer_(std::exchange(innermost(), this)) {}

  virtual ~ChainCap() { innermost() = outer_; }

  ChainCap(const ChainCap&) = delete;
  ChainCap& operator=(const ChainCap&) = delete;

  [[nodiscard]] bool is_exceeded() const { return is_exceeded_; }

  // Removes what was appended under the cap. REQUIRES: is_exceeded(); the chain has no open gap.
  void roll_back() {
    static_cast<void>(chain_.take_behind(std::min(size_before_, chain_.size())));
    is_exceeded_ = false;
  }

  // For ByteChain, before it grows by at least `count` bytes. Returns the cap that forbids it.
  [[nodiscard]] static const ChainCap* refusing(const ByteChain& chain, size_t count) {
    for (const ChainCap* cap = innermost(); cap != nullptr; cap = cap->outer_) {
      if (&cap->chain_ != &chain) continue;
      cap->is_exceeded_ =
          cap->is_exceeded_ || (chain.size() + count > cap->size_max_ && !cap->allows_more(count));
      if (cap->is_exceeded_) return cap;
    }
    return nullptr;
  }

  // The chain's size when the cap began. These bytes are never discarded.
  [[nodiscard]] size_t size_before() const { return size_before_; }

 private:
  // Is asked for each growth beyond `size_max`.
  [[nodiscard]] virtual bool allows_more(size_t /*count*/) const { return false; }

  static const ChainCap*& innermost() {
    thread_local const ChainCap* cap = nullptr;
    return cap;
  }

  ByteChain& chain_;
  size_t size_before_;
  size_t size_max_;
  const ChainCap* outer_;
  mutable bool is_exceeded_ = false;  // set on behalf of the chain
};

}  // namespace quoris
