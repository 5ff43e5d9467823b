#include "cluster/topology/tls_ports.h"

#include <limits>
#include <optional>

namespace quoris::topology {

uint16_t tls_port_of(const ClusterMap& map, NodeNumber member) {
  const uint64_t port = map.get(kTlsPortOf.of(member)).value_or(0);
  return port <= std::numeric_limits<uint16_t>::max() ? static_cast<uint16_t>(port) : uint16_t{0};
}

SetSetting tls_port_is(NodeNumber member, uint16_t port) {
  return set_key(kTlsPortOf.of(member), port == 0 ? std::nullopt : std::optional(port));
}

uint16_t client_port(const ClusterMap& map, const Member& member, bool speaks_tls) {
  const uint16_t tls_port = speaks_tls ? tls_port_of(map, member.number) : uint16_t{0};
  return tls_port != 0 ? tls_port : member.addresses.client_port;
}

}  // namespace quoris::topology
