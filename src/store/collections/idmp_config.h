// IdmpConfig: how long, and how many, idempotent IDs a stream tracks (XCFGSET).
#pragma once

#include <cstdint>

namespace quoris::store {

// The limits and defaults are those of Redis 8.8.
struct IdmpConfig {
  static constexpr uint64_t kDurationMaxS = 86'400;
  static constexpr uint64_t kSizeMax = 10'000;

  uint64_t duration_s = 100;
  uint64_t max_size = 100;  // for each producer; it may have more that are young

  [[nodiscard]] bool is_valid() const {
    return duration_s >= 1 && duration_s <= kDurationMaxS && max_size >= 1 && max_size <= kSizeMax;
  }

  bool operator==(const IdmpConfig&) const = default;
};

}  // namespace quoris::store
