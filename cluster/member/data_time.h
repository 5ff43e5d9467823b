// The time that a member uses for key expiry and write versions.
#pragma once

#include <cstdint>
#include <optional>

#include "base/units.h"
#include "store/version.h"

namespace quoris::member {

// `time_us` is Member::time_us(). While it is unknown, the result precedes every version and every
// expiry time, so nothing expires, and a new version only follows the newest known one.
[[nodiscard]] constexpr int64_t data_time_ms(std::optional<int64_t> time_us) {
  return time_us ? *time_us / int64_t{kUsPerMs} : store::kVersionEpochMs;
}

}  // namespace quoris::member
