// Fault injection for the simulator that slows down partition moves.
//
// A small partition moves in milliseconds, so few requests meet a move. With this fault the primary
// waits before it adds the new replicas to the quorum, those replicas keep falling behind, and
// reads go to the replicas first.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/fault_point.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

inline constexpr std::string_view kSlowMovePoint = "data: a move is slow";

// During a slowed move, the new replicas join the quorum only this long after the epoch began.
inline constexpr uint64_t kSlowMoveUs = 300'000;

// Returns true if the simulator is slowing down this partition's move.
[[nodiscard]] inline bool is_slow_move(const topology::Partition& entry) {
  return FaultPoints::installed != nullptr && entry.is_moving() &&
         FaultPoints::installed->fires(kSlowMovePoint);
}

}  // namespace quoris::data
