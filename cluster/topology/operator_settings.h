// The cluster-wide settings that operators keep in the map, apart from membership.
//
// The replication factor is a field of the map. All else stands among the map's settings: whether
// partitions may move and how many a second, what a node's weight and rack are to be since it has
// joined, and settings that are the same on all nodes.
//
// What can be cancelled has a note of what was before: `before-NAME`. The leader removes it when
// everything is where it should be. A note that says what is so anyway means nothing, so it may be
// written first, and whoever writes both may die in between.
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// --- moves --------------------------------------------------------------------------------------

// Partitions stay where they are, whatever the plan is.
[[nodiscard]] bool are_moves_paused(const ClusterMap& map);
[[nodiscard]] SetSetting pause_moves(bool is_paused);

// Partitions that may begin to move in a second. 0: as many as can.
[[nodiscard]] uint32_t moves_per_second(const ClusterMap& map);

// --- nodes --------------------------------------------------------------------------------------

// Return the value that was set last, or else the one that the member joined with.
[[nodiscard]] uint8_t weight_of(const ClusterMap& map, const Member& member);
[[nodiscard]] std::string rack_of(const ClusterMap& map, const Member& member);

// --- REPLICAOF ----------------------------------------------------------------------------------

[[nodiscard]] bool follows_source(const ClusterMap& map);

// --- settings that cause rebalancing ------------------------------------------------------------

struct PlacementSetting {
  enum class Kind : uint8_t { replication_factor, weight, rack };

  Kind kind = Kind::replication_factor;
  NodeNumber node{0};  // of weight and rack
  std::string value{};
};

// Returns the setting's current value in the map.
[[nodiscard]] std::string present_value(const ClusterMap& map, const PlacementSetting& placement);

// The note of what is so now. Nothing: there is one, of the time when the cluster was settled.
[[nodiscard]] std::optional<MapChange> note_before(const ClusterMap& map,
                                                   const PlacementSetting& placement);

// REQUIRES: the value is valid.
[[nodiscard]] MapChange change_to(const PlacementSetting& placement);

// Returns the previous values, which cancel the changes that are under way.
[[nodiscard]] std::vector<PlacementSetting> previous_placement(const ClusterMap& map);

// Members that are to go and could stay: LEAVE or REMOVE was asked for, and nobody has their name.
[[nodiscard]] std::vector<NodeNumber> going_members(const ClusterMap& map);

// Returns changes that delete the previous values, and the settings of members that have left.
// Used once rebalancing is complete.
[[nodiscard]] std::vector<MapChange> obsolete_placement_settings(const ClusterMap& map);

}  // namespace quoris::topology
