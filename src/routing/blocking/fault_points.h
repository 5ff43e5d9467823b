// The simulator's fault points for permits.
#pragma once

#include <string_view>

namespace quoris::server {

// Few simulated queues are contended for long enough to get a window otherwise.
inline constexpr std::string_view kEarlyWindowPoint = "server: a window of permits opens at once";

}  // namespace quoris::server
