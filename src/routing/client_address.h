// The address at which clients reach a member of the cluster.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/host_port.h"
#include "cluster/topology/client_directory.h"
#include "cluster/topology/cluster_views.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

class Session;

// Returns this node's slots ports if the session is on one of them.
[[nodiscard]] std::optional<topology::SlotsPorts> slots_ports_for(const member::Member& cluster,
                                                                  const Session& session);

// The result is valid until the map changes.
[[nodiscard]] topology::ClientDirectory directory_for(const member::Member& cluster,
                                                      const Session& session);

// Returns "host:port" or "[v6]:port".
[[nodiscard]] inline std::string client_address(const topology::Member& member, uint16_t port) {
  return format_host_port({.host = topology::client_host(member), .port = port});
}

// For MOVED. Clients take all before the last colon as the host, so IPv6 gets no brackets.
[[nodiscard]] inline std::string redirect_address(const topology::Member& member, uint16_t port) {
  return topology::client_host(member) + ':' + std::to_string(port);
}

}  // namespace quoris::server
