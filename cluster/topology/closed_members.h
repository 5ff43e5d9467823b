// The leader's marks that keep replicas away from a member that stays.
//
//   closed   Its planned replicas don't fit. It keeps what it has, and receives nothing.
//   unfit    It has been of no use for `heal-after`, although it runs or keeps returning. Its
//            replicas and its vote move away, but it doesn't depart, so it is never forgotten.
//
// A third mark defers all balancing, while only the replicas that must move have room.
//
// Only plans read the marks. Applying a map change never depends on them. Pure.
#pragma once

#include <string_view>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

inline constexpr std::string_view kLacksMemory = "memory";
inline constexpr std::string_view kLacksDisk = "disk space";

// Returns what the member lacks, or an empty string if it is open.
[[nodiscard]] std::string_view closed_for(const ClusterMap& map, NodeNumber node);
[[nodiscard]] bool is_closed(const ClusterMap& map, NodeNumber node);
// An empty `resource` opens the member.
[[nodiscard]] SetSetting mark_closed(NodeNumber node, std::string_view resource);

// Removals have cost the partition its majority, so even a closed member may receive it.
[[nodiscard]] bool must_move(const ClusterMap& map, const Partition& partition);

[[nodiscard]] bool is_marked_unfit(const ClusterMap& map, NodeNumber node);
[[nodiscard]] SetSetting mark_unfit(NodeNumber node, bool is_unfit);

// The member is marked as unfit, and enough others remain for the replication factor.
[[nodiscard]] bool is_excluded(const ClusterMap& map, NodeNumber node);

// The mark has an effect only while a departing or excluded member holds replicas.
[[nodiscard]] bool is_balancing_deferred(const ClusterMap& map);
[[nodiscard]] bool has_deferral_mark(const ClusterMap& map);
[[nodiscard]] SetSetting mark_deferral(bool defers);

}  // namespace quoris::topology
