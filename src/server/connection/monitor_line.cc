#include "server/connection/monitor_line.h"

#include <fmt/format.h>

#include "base/text.h"
#include "base/units.h"

namespace quoris::server {

std::string MonitorLine::encoded() const {
  std::string line = fmt::format("+{}.{:06} [{} {}]", time_us / kUsPerSecond,
                                 time_us % kUsPerSecond, raw(db), address);
  for (const std::string_view argument : arguments) {
    line += ' ';
    line += quote_for_display(argument);
  }
  line += "\r\n";
  return line;
}

}  // namespace quoris::server
