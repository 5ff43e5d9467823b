// MoveRate: limits how many partitions begin to move per second.
//
// Unused allowance expires after a tenth of a second, which prevents bursts. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <limits>

#include "base/units.h"

namespace quoris::control {

class MoveRate {
 public:
  // `per_second` 0: no limit.
  [[nodiscard]] size_t allowed(uint32_t per_second, uint64_t now_us) const {
    if (per_second == 0) return std::numeric_limits<size_t>::max();
    const uint64_t from = free_from(now_us);
    return now_us < from ? 0 : (now_us - from) * per_second / kSecondUs + 1;
  }

  void take(size_t moves, uint32_t per_second, uint64_t now_us) {
    if (per_second == 0) return;
    next_us_ = free_from(now_us) + moves * kSecondUs / per_second;
  }

 private:
  static constexpr uint64_t kSecondUs = kUsPerSecond;
  static constexpr uint64_t kKeptUs = kSecondUs / 10;

  [[nodiscard]] uint64_t free_from(uint64_t now_us) const {
    return std::max(next_us_, now_us - std::min(now_us, kKeptUs));
  }

  uint64_t next_us_ = 0;
};

}  // namespace quoris::control
