// Applies the map changes of the split, for map_change.cc. The map already has the entry's version.
//
// Invariant: while an attempt is under way, split_obstacle() finds nothing, and neither a member
// nor the partition has changed since the phase began. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "cluster/topology/map_change.h"

namespace quoris::topology {

// Each returns nothing if it has applied the change.
[[nodiscard]] std::optional<Refused> apply_split_change(ClusterMap& map, const BeginSplit& change);
[[nodiscard]] std::optional<Refused> apply_split_change(ClusterMap& map,
                                                        const ConfirmSplit& change);
[[nodiscard]] std::optional<Refused> apply_split_change(ClusterMap& map, const Split& change);
[[nodiscard]] std::optional<Refused> apply_split_change(ClusterMap& map, const AbortSplit& change);

// Records whether a node that was just admitted replaces a member that is down.
void note_replacement(ClusterMap& map, NodeNumber newcomer);

// Restores the invariant after any change of the map, by ending the attempt if necessary.
void review_split(ClusterMap& map);

// Ends the attempt that is under way, if any. `reason` completes "abandoned, because".
void abandon_split(ClusterMap& map, std::string_view reason);

// Divides the partition, whatever the phase. Also for dry runs and recovery.
// REQUIRES: is_unsplit(map).
void divide_partition(ClusterMap& map);

// Returns the change by which a member confirms the phase that began at `since`, or nothing if that
// phase does not wait for the member.
[[nodiscard]] std::optional<MapChange> split_confirmation(const ClusterMap& map, NodeNumber member,
                                                          BootNumber boot, LogIndex since);

}  // namespace quoris::topology
