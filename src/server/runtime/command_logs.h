// The three logs of COMMANDLOG: slow commands (which is SLOWLOG), large requests and large replies.
//
// A command that enters no log costs three comparisons and a sum over the sizes of its arguments.
// Limits: each log has a threshold and a maximum length in the settings.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>

#include "server/settings/settings.h"
#include "server/stats/slowlog.h"

namespace quoris::server {

class Caller;

enum class CommandLogType : uint8_t { slow, large_request, large_reply };

// A command that has ended.
struct FinishedCommand {
  std::span<const std::string_view> arguments;
  uint64_t microseconds = 0;
  size_t reply_bytes = 0;
};

// The size of a request as a RESP array of bulk strings.
[[nodiscard]] size_t encoded_request_size(std::span<const std::string_view> arguments);

class CommandLogs {
 public:
  // False if the command is certainly below all thresholds.
  [[nodiscard]] static bool may_reach_threshold(const SettingValues& values,
                                                const FinishedCommand& command) {
    // More than RESP puts around the array or around an argument: "$", a length, two line ends.
    constexpr size_t kFramingBytesMax = 32;
    size_t request_bytes_max = kFramingBytesMax;
    for (const std::string_view argument : command.arguments) {
      request_bytes_max += argument.size() + kFramingBytesMax;
    }
    return reaches(command.microseconds, values.slowlog_log_slower_than_us) ||
           reaches(request_bytes_max, values.commandlog_request_larger_than) ||
           reaches(command.reply_bytes, values.commandlog_reply_larger_than);
  }

  // Where a command came from, and how its entries show it.
  struct Origin {
    const Caller& caller;
    std::span<const std::string_view> shown_arguments;  // without passwords
    int64_t time_us = 0;
    bool is_from_script = false;  // no client has sent it, so it is not a request
    // If not 0, the arguments come from Slowlog::shortened(), and this is the request's full size.
    size_t shortened_from = 0;
  };

  // Adds the command to each log whose threshold it reaches.
  void note(const SettingValues& values, const FinishedCommand& command, const Origin& origin);

  [[nodiscard]] Slowlog& of(CommandLogType type) { return logs_[static_cast<size_t>(type)]; }

 private:
  // The threshold -1, which turns a log off, converts to the largest unsigned number.
  [[nodiscard]] static bool reaches(uint64_t amount, int64_t threshold) {
    return amount >= static_cast<uint64_t>(threshold);
  }

  std::array<Slowlog, 3> logs_;
};

}  // namespace quoris::server
