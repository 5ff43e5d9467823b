// Degraded members: nodes that are up, but that the others do not reach well.
//
// The leader records its verdict (control/health/health_judge.h) as a setting of the map. A
// degraded member keeps its replicas, its vote and its lease. It is only the last choice for any
// role, so no safety rule depends on the mark. Pure.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "cluster/topology/cluster_map.h"
#include "cluster/topology/map_change.h"

namespace quoris::topology {

enum class Degradation : uint8_t { none, slow, unreachable, flapping };

// The word that the map stores and that users see. It is empty for `none`.
[[nodiscard]] std::string_view name_of(Degradation reason);

[[nodiscard]] Degradation degradation_of(const ClusterMap& map, NodeNumber member);

[[nodiscard]] inline bool is_degraded(const ClusterMap& map, NodeNumber member) {
  return degradation_of(map, member) != Degradation::none;
}

// `none` removes the mark.
[[nodiscard]] SetSetting mark_degraded(NodeNumber member, Degradation reason);

// Removes the marks of former members.
[[nodiscard]] std::vector<MapChange> forget_degraded(const ClusterMap& map);

// Fails the partitions of `member` over to replicas that are not degraded. A partition stays if its
// takeover would need `member`.
[[nodiscard]] std::vector<PrimaryStep> fail_over_degraded(const ClusterMap& map, NodeNumber member);

inline constexpr uint64_t kDegradedLatencyDefaultMs = 50;
inline constexpr uint64_t kDegradedLatencyMaxMs = 2'000;

// The shortest round trip that can count as slow. 0: no member may be degraded, for any reason.
[[nodiscard]] uint64_t degraded_latency_us(const ClusterMap& map);

}  // namespace quoris::topology
