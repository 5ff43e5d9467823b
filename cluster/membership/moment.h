// A point in time as the owner of a pure core hands it in.
//
// Deadlines and round trips are measured by the monotonic clock alone; the wall clock is only
// compared with those of others.
#pragma once

#include <cstdint>
#include <optional>

namespace quoris::membership {

struct Moment {
  uint64_t monotonic_us = 0;            // since an arbitrary start; never goes back
  int64_t wall_us = 0;                  // since 1970; may jump
  std::optional<int64_t> cluster_us{};  // cluster_time.h; nothing while it is unknown
};

}  // namespace quoris::membership
