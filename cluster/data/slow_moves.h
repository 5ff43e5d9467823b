// A fault point that spans several parts of the data path: moves are slow.
//
// A small partition moves in milliseconds, so few requests meet a move. With this point the primary
// waits before it counts the new replicas, they keep falling behind, and reads go to the replicas
// first.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/fault_point.h"
#include "cluster/topology/cluster_map.h"

namespace quoris::data {

inline constexpr std::string_view kSlowMovePoint = "data: a move is slow";

// The primary waits this long after the epoch has begun.
inline constexpr uint64_t kSlowMoveUs = 300'000;

// Always false outside the simulator.
[[nodiscard]] inline bool is_slow_move(const topology::Partition& entry) {
  return FaultPoints::installed != nullptr && entry.is_moving() &&
         FaultPoints::installed->fires(kSlowMovePoint);
}

}  // namespace quoris::data
