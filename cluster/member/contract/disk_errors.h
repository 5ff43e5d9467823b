// The errors of a full disk. They travel in Refusals::of_writes, but unlike the other errors there
// they spare some writes, so the sequencer must recognize them. Their texts can't change.
#pragma once

#include <string_view>

namespace quoris::member {

inline constexpr std::string_view kDiskFull =
    "MISCONF The disk is too full for this write. Enlarge the volume, or delete keys.";
inline constexpr std::string_view kDiskExhausted =
    "MISCONF The disk is too full even for deletes. Enlarge the volume, or use FLUSHDB or "
    "FLUSHALL.";

// An error of a higher rank refuses more writes.
[[nodiscard]] constexpr int refusal_rank(std::string_view error) {
  if (error.empty()) return 0;
  if (error == kDiskFull) return 1;
  return error == kDiskExhausted ? 2 : 3;
}

}  // namespace quoris::member
