// The time by which a member expires keys and stamps writes.
#pragma once

#include <cstdint>
#include <optional>

#include "base/units.h"
#include "store/version.h"

namespace quoris::member {

// `time_us`: Member::time_us(). While that is unknown the result lies before every stamp and every
// expiry time, so nothing expires, and a new version only follows the newest known one.
[[nodiscard]] constexpr int64_t data_time_ms(std::optional<int64_t> time_us) {
  return time_us ? *time_us / int64_t{kUsPerMs} : store::kVersionEpochMs;
}

}  // namespace quoris::member
