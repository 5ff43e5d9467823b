// Slots ports: the ports on which a member behaves like a node of Redis Cluster.
//
// Each member announces its ports in one setting of the map.
// A member is primary of some partitions and replica of others, but client libraries give each
// address one role. So it appears as a master at one port, and as a replica at another. Pure.
#pragma once

#include <cstdint>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// 0 means that the member has no such port.
struct SlotsPorts {
  uint16_t master = 0;
  uint16_t tls_master = 0;
  uint16_t replica = 0;
  uint16_t tls_replica = 0;

  bool operator==(const SlotsPorts&) const = default;
};

[[nodiscard]] SlotsPorts slots_ports_of(const ClusterMap& map, const Member& member);

// Returns the change that announces the ports, or that withdraws them if all are 0.
[[nodiscard]] SetSetting announce_slots_ports(NodeNumber member, const SlotsPorts& ports);

// Whether a member has `cluster-client-mode slots`. Only an unsplit cluster records it.
[[nodiscard]] bool has_slots_mode(const ClusterMap& map, NodeNumber member);
[[nodiscard]] SetSetting announce_slots_mode(NodeNumber member, bool has_mode);

// Returns true if the member has announced a slots port or that mode.
[[nodiscard]] bool serves_slots(const ClusterMap& map, const Member& member);

}  // namespace quoris::topology
