// The slow log: the last commands that took longer than `slowlog-log-slower-than`.
// COMMANDLOG's other two logs are of the same class (command_logs.h).
//
// Arguments are cut as Redis cuts them (at most 32, each at most 128 bytes) when they are noted.
// Limit: `slowlog-max-len` entries.
// Source: redis.io, SLOWLOG GET.
#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/fields.h"
#include "base/units.h"

namespace quoris::server {

struct SlowlogEntry {
  uint64_t id = 0;
  int64_t time_us = 0;
  uint64_t amount = 0;  // microseconds, or bytes in the logs of large requests and replies
  std::vector<std::string> arguments;
  std::string client_address;
  std::string client_name;

  [[nodiscard]] int64_t time_s() const { return time_us / kUsPerSecond; }

  static constexpr FieldList<&SlowlogEntry::id, &SlowlogEntry::time_us, &SlowlogEntry::amount,
                             &SlowlogEntry::arguments, &SlowlogEntry::client_address,
                             &SlowlogEntry::client_name>
      kFields{};
};

class Slowlog {
 public:
  static constexpr size_t kArgumentsMax = 32;
  static constexpr size_t kArgumentBytesMax = 128;

  // An argument as it is shown: at most its first kArgumentBytesMax bytes, and how many follow.
  [[nodiscard]] static std::string shortened(std::string_view argument);
  // The arguments as they are shown: at most kArgumentsMax, each of them shortened.
  [[nodiscard]] static std::vector<std::string> shortened(
      std::span<const std::string_view> arguments);

  void note(std::span<const std::string_view> arguments, uint64_t amount, int64_t time_us,
            std::string client_address, std::string_view client_name, size_t entries_max,
            bool is_shortened = false);

  // Newest first.
  [[nodiscard]] const std::deque<SlowlogEntry>& entries() const { return entries_; }

  void reset() { entries_.clear(); }

 private:
  std::deque<SlowlogEntry> entries_;
  uint64_t next_id_ = 0;
};

}  // namespace quoris::server
