// The cluster's key groups (base/key_layout.h), as the map stores them.
//
// While the cluster has one partition, the setting only says how it will split, and may change.
// From the split on, or in a cluster that was created sharded, it never changes.
// Pure. docs/internals/rebalancing.md, "Key groups".
#pragma once

#include <string_view>

#include "base/key_layout.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::topology {

inline constexpr std::string_view kKeyGroupsAreFixed =
    "key groups can't change once the cluster is sharded; move the data to a standby that has the "
    "new groups";

// Returns the rules in the form of KeyLayout::text(), as a view into the map.
[[nodiscard]] std::string_view key_groups_of(const ClusterMap& map);

// These parse the setting: call them once per map, not once per request.
// The layout that the cluster has, or will have after its split.
[[nodiscard]] KeyLayout planned_key_layout(const ClusterMap& map);
// The layout that goes with the map's partitions. With one partition it has no groups.
[[nodiscard]] KeyLayout key_layout_in(const ClusterMap& map);

// Returns true if the map may store this text.
[[nodiscard]] bool is_key_groups_text(std::string_view text);

// Returns why the setting cannot get this value now, or an empty string.
[[nodiscard]] std::string_view key_groups_obstacle(const ClusterMap& map, std::string_view wanted);

}  // namespace quoris::topology
