// MemoryAccount: asks the node's memory budget for many small allocations at once, and sums them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string_view>
#include <utility>

#include "base/fault_point.h"
#include "base/memory_guard.h"

namespace quoris::search {

inline constexpr std::string_view kIndexRefusalPoint = "search: an index is refused memory";

// It outlives its charges.
class MemoryAccount {
 public:
  // Returns true if a holder that has `held` bytes may allocate `bytes` more.
  using Take = std::function<bool(size_t bytes, size_t held)>;

  explicit MemoryAccount(Take take) : take_(std::move(take)) {}

  [[nodiscard]] size_t used() const { return used_; }

 private:
  friend class MemoryCharge;

  static constexpr size_t kCreditBytes = 64 << 10;

  [[nodiscard]] bool allow(size_t bytes, size_t held) {
    if (bytes <= credit_) [[likely]] {
      credit_ -= bytes;
      return true;
    }
    if (!take_(bytes + kCreditBytes, held)) return false;
    credit_ = QUORIS_LIMIT(kIndexRefusalPoint, kCreditBytes, kCreditBytes / 8);
    return true;
  }

  Take take_;
  size_t credit_ = 0;
  size_t used_ = 0;
};

// One holder's part of an account. Without an account, everything is granted.
// As a MemoryGuard it asks for short-lived memory, which it does not count.
class MemoryCharge final : public MemoryGuard {
 public:
  MemoryCharge() = default;

  explicit MemoryCharge(MemoryAccount* account) : account_(account) {}

  MemoryCharge(MemoryCharge&& other) noexcept { *this = std::move(other); }

  MemoryCharge& operator=(MemoryCharge&& other) noexcept {
    std::swap(account_, other.account_);
    std::swap(bytes_, other.bytes_);
    std::swap(refused_bytes_, other.refused_bytes_);
    return *this;
  }

  ~MemoryCharge() override {
    if (account_ != nullptr) account_->used_ -= bytes_;
  }

  // Returns false, and keeps its size, if the growth does not fit. All later growth fails too.
  bool resize(size_t bytes) {
    if (bytes > bytes_ && !ask(bytes - bytes_)) return false;
    if (account_ != nullptr) account_->used_ += bytes - bytes_;
    bytes_ = bytes;
    return true;
  }

  bool add(size_t bytes) { return resize(bytes_ + bytes); }

  // Asks for short-lived memory.
  [[nodiscard]] bool ask(size_t bytes) {
    if (!is_refused() && account_ != nullptr && !account_->allow(bytes, bytes_)) {
      refused_bytes_ = bytes_ + bytes;
    }
    return !is_refused();
  }

  [[nodiscard]] size_t bytes() const { return bytes_; }

  [[nodiscard]] bool is_refused() const { return refused_bytes_ > 0; }

  // Returns the size that did not fit.
  [[nodiscard]] size_t refused_bytes() const { return refused_bytes_; }

 private:
  [[nodiscard]] bool make_room(const MemoryNeed& need) override { return ask(need.allocated); }

  [[nodiscard]] bool has_room(uint64_t /*bytes*/) const override { return false; }

  [[nodiscard]] bool has_dropped_reply() const override { return false; }

  MemoryAccount* account_ = nullptr;
  size_t bytes_ = 0;
  size_t refused_bytes_ = 0;
};

}  // namespace quoris::search
