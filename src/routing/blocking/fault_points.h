// The simulator's fault points for blocked clients.
#pragma once

#include <string_view>

namespace quoris::server {

// Few simulated queues are contended for long enough to get a window otherwise.
inline constexpr std::string_view kEarlyWindowPoint = "server: a window of permits opens at once";

// A wake-up, an offer or the answer to a check is lost on its way.
inline constexpr std::string_view kLostNoticePoint = "server: a notice for blocked clients is lost";

}  // namespace quoris::server
