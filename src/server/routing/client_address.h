// The address at which clients reach a member of the cluster.
#pragma once

#include <cstdint>
#include <string>

#include "base/host_port.h"
#include "cluster/topology/cluster_views.h"

namespace quoris::server {

// Returns "host:port" or "[v6]:port".
[[nodiscard]] inline std::string client_address(const topology::Member& member, uint16_t port) {
  return format_host_port({.host = topology::client_host(member), .port = port});
}

}  // namespace quoris::server
