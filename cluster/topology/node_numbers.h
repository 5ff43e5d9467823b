// Node numbers: which one a newcomer gets, and when those of former members may be reused.
//
// A number is free, held by a member, vacant or retired. Retired numbers become free once every
// member has confirmed their retirement, which begins a new generation. The rules and their reasons
// are in docs/internals/protocol.md, "Node numbers". Pure.
#pragma once

#include <cstdint>
#include <vector>

#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

// The high bits of a boot number are the generation in which the member joined, so a node number
// and a boot number never name two processes.
inline constexpr unsigned kStartCountBits = 32;

[[nodiscard]] constexpr uint32_t generation_of(BootNumber boot) {
  return static_cast<uint32_t>(raw(boot) >> kStartCountBits);
}

// How often the node has started with its data directory.
[[nodiscard]] constexpr uint32_t start_count(BootNumber boot) {
  return static_cast<uint32_t>(raw(boot));
}

[[nodiscard]] constexpr BootNumber in_generation(BootNumber boot, uint32_t generation) {
  return BootNumber{uint64_t{generation} << kStartCountBits | start_count(boot)};
}

// The value of ClusterMap::next_number from the first retirement on.
inline constexpr NodeNumber kNumbersArePooled{kNodeNumberMax + 2};

// The three lists are sorted and disjoint, so they fit into one map setting.
struct NumberPool {
  uint32_t generation = 0;
  std::vector<NodeNumber> free;
  std::vector<NodeNumber> retired;
  LogIndex retired_at{0};
  std::vector<NodeNumber> awaited;  // members that have yet to confirm the retirement

  static constexpr FieldList<&NumberPool::generation, &NumberPool::free, &NumberPool::retired,
                             &NumberPool::retired_at, &NumberPool::awaited>
      kFields{};
};

[[nodiscard]] NumberPool number_pool(const ClusterMap& map);

[[nodiscard]] inline bool reuses_numbers(const ClusterMap& map) {
  return map.next_number == kNumbersArePooled;
}

[[nodiscard]] bool has_valid_number_pool(const ClusterMap& map);

// True if a node with these numbers can only have joined after this version of the map.
[[nodiscard]] bool joins_later(const ClusterMap& map, NodeNumber number, BootNumber boot);

// True if vacant numbers can be retired now, and fewer than `free_min` numbers are free.
[[nodiscard]] bool is_retirement_due(const ClusterMap& map, size_t free_min);

// Erases the entries of a map or set, keyed by node number, that belong to no member.
template <class Table>
void keep_members(Table& table, const ClusterMap& map) {
  erase_if(table, [&map](const auto& entry) {
    if constexpr (requires { entry.first; }) {
      return map.find(entry.first) == nullptr;
    } else {
      return map.find(entry) == nullptr;
    }
  });
}

// --- for apply() only ----------------------------------------------------------------------------

// Assigns the lowest free number. REQUIRES: there is one.
[[nodiscard]] NodeNumber assign_number(ClusterMap& map);

// REQUIRES: is_retirement_due().
void retire_vacant_numbers(ClusterMap& map);

// The member has confirmed the pending retirement, if any, or has been removed.
void stop_awaiting(ClusterMap& map, NodeNumber member);

}  // namespace quoris::topology
