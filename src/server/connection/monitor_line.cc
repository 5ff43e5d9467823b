#include "server/connection/monitor_line.h"

#include <fmt/format.h>

#include "base/text.h"
#include "base/units.h"

namespace quoris::server {

size_t MonitorLine::size_max() const {
  constexpr size_t kHeadBytesMax = 48;
  size_t bytes = kHeadBytesMax + address.size();
  for (const std::string_view argument : arguments) {
    bytes += 3;
    for (const char c : argument) bytes += c < ' ' || c > '~' || c == '"' || c == '\\' ? 4 : 1;
  }
  return bytes;
}

std::string MonitorLine::encoded() const {
  std::string line = fmt::format("+{}.{:06} [{} {}]", time_us / kUsPerSecond,
                                 time_us % kUsPerSecond, raw(db), address);
  line.reserve(size_max());
  for (const std::string_view argument : arguments) {
    line += ' ';
    line += quote_for_display(argument);
  }
  line += "\r\n";
  return line;
}

}  // namespace quoris::server
