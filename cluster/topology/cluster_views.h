// Extracts of the cluster map as commands show them: slots, owners, states. No server's types.
//
// Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

// As NODES shows it: JOINING, ALIVE, DOWN, STALE, LEAVING. (SUSPECT is gossip's to say.)
[[nodiscard]] std::string_view state_name(MemberState state);

// Finds a member by name, number (1 to 1023) or 40-digit id. A name comes first. Null: there is
// none.
[[nodiscard]] const Member* find_member(const ClusterMap& map, std::string_view word);

// Where clients reach a member.
[[nodiscard]] const std::string& client_host(const Member& member);

struct SlotRange {
  Slot first{0};
  Slot last{0};  // included

  bool operator==(const SlotRange&) const = default;
};

// A run of slots with the same owners.
struct OwnedRange {
  SlotRange slots;
  NodeNumber primary{0};
  std::vector<NodeNumber> replicas;  // the others of R

  bool operator==(const OwnedRange&) const = default;
};

// All slots, ascending. Empty: no cluster was founded.
[[nodiscard]] std::vector<OwnedRange> owned_ranges(const ClusterMap& map);

// As CLUSTER NODES writes them: "0-5460 5462".
[[nodiscard]] std::string format_ranges(std::span<const SlotRange> ranges);

// What a node holds, in partitions.
struct Holding {
  NodeNumber node{0};
  uint32_t primary = 0;
  uint32_t replica = 0;  // of R, primary or not
  uint32_t coming = 0;   // of N and not of R
};

// One per member, in the order of numbers.
[[nodiscard]] std::vector<Holding> holdings(const ClusterMap& map);

}  // namespace quoris::topology
