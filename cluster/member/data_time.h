// The time that a member uses for key expiry and write versions.
#pragma once

#include <cstdint>
#include <optional>

#include "base/units.h"
#include "store/version.h"

namespace quoris::member {

// Converts Member::time_us() to milliseconds. While the cluster time is unknown, returns a time
// before all versions and expiry times, so nothing expires and new versions only count upwards.
[[nodiscard]] constexpr int64_t data_time_ms(std::optional<int64_t> time_us) {
  return time_us ? *time_us / int64_t{kUsPerMs} : store::kVersionEpochMs;
}

}  // namespace quoris::member
