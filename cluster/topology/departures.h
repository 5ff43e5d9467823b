// Departures: why a member departs, and so what may be done without it while it is down.
//
//   leaving    LEAVE. The cluster waits for the member, as it does for any other that is down.
//   removed    REMOVE, or a successor under its name. The cluster goes on without it wherever that
//              loses no acknowledged write.
//   vacated    Removed by the leader (healing.h). It stays listed, because it may hold hints, and
//              its departure is cancelled if it returns.
//   given up   REMOVE FORCE, or a successor if `on-data-loss` allows it. The cluster goes on at any
//              cost.
//
// A takeover decides whether it would lose writes, not the command. So a REMOVE that races with
// other changes, or was checked against a stale map, can make a partition wait but never lose data.
//
// The reason is the setting `departure-of-<number>`. A member that departs without the setting, as
// in the oldest stored maps, counts as removed. Pure.
#pragma once

#include <optional>
#include <string_view>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

// The value of `on-data-loss` with which a successor gives its predecessor up. A map without the
// setting means the same.
inline constexpr std::string_view kContinueOnDataLoss = "continue";

// The member is down, and the cluster goes on without it. This includes vacated members.
[[nodiscard]] bool is_removed(const ClusterMap& map, const Member& member);

// The member is removed, and the loss of whatever only it holds was accepted.
[[nodiscard]] bool is_given_up(const ClusterMap& map, const Member& member);

// The member was given up by an operator.
[[nodiscard]] bool is_removed_by_force(const ClusterMap& map, const Member& member);

// The member departs only because the leader has found it dead.
[[nodiscard]] bool is_vacated(const ClusterMap& map, const Member& member);

// Precedes the leader's SetDeparting. It is refused if an operator's mark gets there first.
[[nodiscard]] MapChange mark_vacated(const ClusterMap& map, NodeNumber node);

[[nodiscard]] MapChange cancel_departure(const ClusterMap& map, const Member& member);

// The changes below are empty if the map needs none.

// Accompanies the SetDeparting of a LEAVE.
[[nodiscard]] std::optional<MapChange> mark_leaving(const ClusterMap& map, NodeNumber node);

// Revokes mark_vacated() for a member that does not depart.
[[nodiscard]] std::optional<MapChange> unmark_vacated(const ClusterMap& map, const Member& member);

// Revokes mark_leaving() or mark_vacated() for a member that is down.
[[nodiscard]] std::optional<MapChange> mark_removed(const ClusterMap& map, NodeNumber node);

// Gives up a member that is down and departs. The mark is void once the member changes in any way,
// even before the mark is applied: a member that returns may acknowledge new writes.
[[nodiscard]] std::optional<MapChange> mark_given_up(const ClusterMap& map, NodeNumber node);

// Gives up a member that has a successor, as `on-data-loss continue` would.
[[nodiscard]] std::optional<MapChange> mark_abandoned(const ClusterMap& map, const Member& member);

// Must be applied before a member that has a successor is declared up again: the successor does not
// give it up a second time.
[[nodiscard]] std::optional<MapChange> mark_returned(const ClusterMap& map, const Member& member);

}  // namespace quoris::topology
