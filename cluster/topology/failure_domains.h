// Failure domains: groups of members that can fail together, which are racks and hosts.
//
// Members without a rack form one rack. A member's host is its host-id. Without one, it shares the
// host of the members with the same address. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

enum class DomainKind : uint8_t {
  rack,
  host,
  host_in_rack,  // like `host`, but members in different racks never share a domain
  // Like `host`, but a member without a host-id shares the domain of those on the same kernel. Only
  // for reports: a reboot changes the kernel's id, and must not move data.
  machine,
};

struct FailureDomains {
  std::vector<std::string> names;
  std::vector<uint32_t> of_member;  // indexes into `names`, in the order of the map's members
  bool is_known = true;             // false: machines that are counted separately may be the same
};

[[nodiscard]] FailureDomains failure_domains(const ClusterMap& map, DomainKind kind);

// A node's domains of the kinds `rack` and `host_in_rack`.
struct Location {
  uint32_t rack = 0;
  uint32_t host = 0;
};

// One entry per member, in map order.
[[nodiscard]] std::vector<Location> member_locations(const ClusterMap& map);

// The cost of having two replicas of a partition, or two voters, at these locations. The sum over
// all pairs is lowest for the most even spread over racks, and then over hosts.
[[nodiscard]] constexpr int colocation_cost(const Location& a, const Location& b) {
  constexpr int kSameRack = 2 * kReplicationFactorMax;  // outweighs any number of shared hosts
  return (a.rack == b.rack ? kSameRack : 0) + (a.host == b.host ? 1 : 0);
}

// True if placement minimizes colocation_cost(). Otherwise it only counts a partition's racks.
[[nodiscard]] bool spreads_replicas(const ClusterMap& map);

}  // namespace quoris::topology
