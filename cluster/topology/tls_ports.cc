#include "cluster/topology/tls_ports.h"

#include <fmt/format.h>

#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "base/text.h"
#include "cluster/topology/member_settings.h"

namespace quoris::topology {

namespace {

std::string setting_of(NodeNumber member) { return fmt::format("{}{}", kTlsPortOf, raw(member)); }

}  // namespace

uint16_t tls_port_of(const ClusterMap& map, NodeNumber member) {
  const std::string* const value = map.find_setting(setting_of(member));
  const uint64_t port = value == nullptr ? 0 : parse_uint64(*value).value_or(0);
  return port <= std::numeric_limits<uint16_t>::max() ? static_cast<uint16_t>(port) : uint16_t{0};
}

SetSetting tls_port_is(NodeNumber member, uint16_t port) {
  return {.name = setting_of(member),
          .value = port == 0 ? std::nullopt : std::optional(fmt::to_string(port))};
}

uint16_t client_port(const ClusterMap& map, const Member& member, bool speaks_tls) {
  const uint16_t tls_port = speaks_tls ? tls_port_of(map, member.number) : uint16_t{0};
  return tls_port != 0 ? tls_port : member.addresses.client_port;
}

std::vector<MapChange> forget_tls_ports(const ClusterMap& map) {
  return forget_member_settings(map, kTlsPortOf);
}

}  // namespace quoris::topology
