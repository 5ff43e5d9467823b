#include "server/settings/plausibility.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/units.h"
#include "server/settings/heap_limits.h"

namespace quoris::server {

Status check_announce_host(const SettingValues& values) {
  const std::string& host = values.announce_host;
  const auto unusable = [&host](std::string_view why) {
    return Error{Errc::invalid_argument, fmt::format("announce-host {} {}", host, why)};
  };
  // An IPv6 address has at least two colons.
  if (std::ranges::count(host, ':') == 1) return unusable("includes a port; give only the host");
  if (!host.empty() && host.find_first_not_of("0.:") == std::string::npos) {
    return unusable("is a wildcard; give an address at which other machines reach this node");
  }
  return ok();
}

std::vector<std::string> memory_warnings(const SettingValues& values) {
  // The program itself takes half of this.
  constexpr uint64_t kUsefulLimitMin = 32 * kMiB;
  const uint64_t limit = values.memory_limit;
  std::vector<std::string> warnings;
  if (limit == 0) return warnings;
  if (limit < kUsefulLimitMin) {
    warnings.push_back(
        fmt::format("memory-limit is only {} bytes, so commands that need much memory get -OOM. "
                    "Give at least 32mb, with its unit",
                    limit));
  }
  if (values.maxmemory > limit / 4 * 3 && heap_limits(values).is_raised) {
    warnings.push_back(
        fmt::format("maxmemory ({} bytes) is above what memory-limit ({} bytes) leaves for data, "
                    "so the system may kill "
                    "the process before it evicts keys or refuses writes. Set maxmemory to 75%",
                    values.maxmemory, limit));
  }
  return warnings;
}

}  // namespace quoris::server
