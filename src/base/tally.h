// Tally: a number of bytes that is also part of a sum, so that reading the sum visits no part.
//
// Invariant: the sum equals the values of all living tallies that were attached to it.
#pragma once

#include <cstddef>
#include <memory>
#include <utility>

#include "base/assert.h"

namespace quoris {

class Tally {
 public:
  // Shared, because the owner of the sum may be moved or destroyed before its parts.
  using Sum = std::shared_ptr<size_t>;

  [[nodiscard]] static Sum make_sum() { return std::make_shared<size_t>(0); }

  explicit Tally(size_t value = 0) noexcept : value_(value) {}

  ~Tally() { set(0); }

  Tally(const Tally&) = delete;
  Tally& operator=(const Tally&) = delete;

  // REQUIRES: it is not attached yet.
  void attach(Sum sum) {
    QUORIS_ASSERT(sum_ == nullptr);
    sum_ = std::move(sum);
    *sum_ += value_;
  }

  [[nodiscard]] size_t value() const noexcept { return value_; }

  // Like size_t it wraps around, so a difference that is negative may be added.
  void operator+=(size_t bytes) noexcept {
    value_ += bytes;
    if (sum_ != nullptr) *sum_ += bytes;
  }

  void operator-=(size_t bytes) noexcept { *this += 0 - bytes; }

  void set(size_t value) noexcept { *this += value - value_; }

  // Returns the value, and leaves 0.
  [[nodiscard]] size_t take() noexcept {
    const size_t value = value_;
    set(0);
    return value;
  }

 private:
  size_t value_;
  Sum sum_;
};

}  // namespace quoris
