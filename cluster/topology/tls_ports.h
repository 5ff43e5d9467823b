// TLS ports: where members serve clients that speak TLS, beside their plain port.
//
// A member's Addresses have one port for clients: the plain one, or that with TLS if there is no
// other. So the one with TLS stands among the map's settings as well, which a node of an earlier
// program applies and keeps, though it doesn't act on them.
// Pure.
#pragma once

#include <cstdint>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// 0: it has none, or hasn't said so.
[[nodiscard]] uint16_t tls_port_of(const ClusterMap& map, NodeNumber member);

// 0: it has none any more.
[[nodiscard]] SetSetting tls_port_is(NodeNumber member, uint16_t port);

// The port that a client is told of a member: its like, if the member has one.
[[nodiscard]] uint16_t client_port(const ClusterMap& map, const Member& member, bool speaks_tls);

}  // namespace quoris::topology
