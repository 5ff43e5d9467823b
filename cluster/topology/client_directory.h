// ClientDirectory: tells one client which member serves a partition, and at which port.
//
// A client on a slots port is only ever sent to slots ports with its own kind of encryption. On a
// usual port it would get another topology, and would count keys twice. So if a primary has no such
// port, a member that has one acts as its proxy: it is shown as the master and forwards requests.
// Nodes with the same map choose the same proxy. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/slots_ports.h"

namespace quoris::topology {

class ClientDirectory {
 public:
  // `own_ports` is set if the client is on a slots port of `self`. These ports count even before
  // the map has them. REQUIRES: `map` outlives this.
  ClientDirectory(const ClusterMap& map, NodeNumber self, bool is_tls,
                  const std::optional<SlotsPorts>& own_ports)
      : map_(&map), self_(self), is_tls_(is_tls), own_ports_(own_ports) {}

  // Returns the partition's primary, or the primary's proxy.
  [[nodiscard]] NodeNumber master_of(PartitionIndex index) const;

  // Returns 0 if the client must not be sent to this member.
  [[nodiscard]] uint16_t master_port(const Member& member) const;

  // Returns 0 if the member is not offered for replica reads: it has no such port, or is unhealthy.
  [[nodiscard]] uint16_t replica_port(const Member& member) const;

 private:
  [[nodiscard]] SlotsPorts ports_of(const Member& member) const;
  [[nodiscard]] bool can_be_proxy(const Member* member) const;

  const ClusterMap* map_;
  NodeNumber self_;
  bool is_tls_;
  std::optional<SlotsPorts> own_ports_;
};

}  // namespace quoris::topology
