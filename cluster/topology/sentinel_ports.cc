#include "cluster/topology/sentinel_ports.h"

#include <fmt/format.h>

#include <optional>
#include <string>

#include "base/text.h"
#include "cluster/topology/member_settings.h"

namespace quoris::topology {

uint16_t sentinel_port_of(const ClusterMap& map, const Member& member) {
  const std::string* const value = map.find_setting(announce_sentinel_port(member.number, 0).name);
  if (value == nullptr) return 0;
  const uint64_t port = parse_uint64(*value).value_or(0);
  return static_cast<uint16_t>(port <= UINT16_MAX ? port : 0);
}

SetSetting announce_sentinel_port(NodeNumber member, uint16_t port) {
  return {.name = fmt::format("{}{}", kSentinelPortOf, raw(member)),
          .value = port == 0 ? std::nullopt : std::optional(fmt::to_string(port))};
}

}  // namespace quoris::topology
