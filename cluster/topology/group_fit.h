// Decides from the members' reports whether each key group fits one node, as a split demands.
//
// Any member may get any partition, so the smallest one counts. Groups are measured only if all
// the data together would not fit. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/room_report.h"

namespace quoris::topology {

// Returns null if the member has not reported.
using RoomReports = std::function<const RoomReport*(NodeNumber)>;

struct GroupRoom {
  uint64_t bytes = kUnlimitedRoom;  // that a group may take without its evictable keys
  const Member* member = nullptr;   // the one with the least memory, if any has a limit
  bool is_complete = true;          // all members have reported
};

[[nodiscard]] GroupRoom room_for_group(const ClusterMap& map, const RoomReports& reports);

struct GroupFit {
  bool is_known = true;
  bool needs_census = false;  // the primary must report its largest group
  std::string obstacle{};     // empty if all groups fit, or if that is unknown
};

// Checks the groups that the map would split with. A map that can't split needs no check.
[[nodiscard]] GroupFit check_group_fit(const ClusterMap& map, const RoomReports& reports);

// Returns the LargestGroup::rules of a census for the map's groups.
[[nodiscard]] uint64_t group_rules_digest(const ClusterMap& map);

}  // namespace quoris::topology
