#include "cluster/topology/sentinel_ports.h"

#include <optional>

namespace quoris::topology {

uint16_t sentinel_port_of(const ClusterMap& map, const Member& member) {
  const uint64_t port = map.get(kSentinelPortOf.of(member.number)).value_or(0);
  return static_cast<uint16_t>(port <= UINT16_MAX ? port : 0);
}

SetSetting announce_sentinel_port(NodeNumber member, uint16_t port) {
  return set_key(kSentinelPortOf.of(member), port == 0 ? std::nullopt : std::optional(port));
}

}  // namespace quoris::topology
