// MonitorLine: a command as MONITOR shows it.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/ids.h"

namespace quoris::server {

struct MonitorLine {
  int64_t time_us = 0;
  DbIndex db{0};
  std::string_view address;
  std::span<const std::string_view> arguments;

  // Returns the line as a RESP simple string.
  [[nodiscard]] std::string encoded() const;

  // Returns an upper bound of the size of encoded().
  [[nodiscard]] size_t size_max() const;
};

}  // namespace quoris::server
