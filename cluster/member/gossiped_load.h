// How a NodeLoad travels as a membership::Load, which is nested in messages and so can't grow.
//
// `maxmemory` carries the data limit. The upper half of `ops_per_s` carries the ceiling in MiB
// and two flags. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "cluster/member/status.h"
#include "cluster/membership/messages.h"

namespace quoris::member::gossiped_load {

inline constexpr unsigned kOpsBits = 32;
inline constexpr uint64_t kOpsMax = (uint64_t{1} << kOpsBits) - 1;
inline constexpr uint64_t kCeilingMibMax = (uint64_t{1} << 28) - 1;
inline constexpr uint64_t kCeilingUnit = uint64_t{1} << 20;
inline constexpr uint64_t kHasDefaultLimit = uint64_t{1} << 60;
inline constexpr uint64_t kIsOversized = uint64_t{1} << 61;

[[nodiscard]] inline membership::Load encode(const NodeLoad& load) {
  const uint64_t ceiling_mib =
      std::min((load.ceiling + kCeilingUnit - 1) / kCeilingUnit, kCeilingMibMax);
  return {.memory = load.memory,
          .maxmemory = load.data_limit(),
          .ops_per_s = std::min(load.ops_per_s, kOpsMax) | (ceiling_mib << kOpsBits) |
                       (load.default_limit != 0 ? kHasDefaultLimit : 0) |
                       (load.is_oversized ? kIsOversized : 0)};
}

[[nodiscard]] inline NodeLoad decode(const membership::Load& load) {
  const bool is_default = (load.ops_per_s & kHasDefaultLimit) != 0;
  return {.memory = load.memory,
          .maxmemory = is_default ? 0 : load.maxmemory,
          .ops_per_s = load.ops_per_s & kOpsMax,
          .default_limit = is_default ? load.maxmemory : 0,
          .ceiling = ((load.ops_per_s >> kOpsBits) & kCeilingMibMax) * kCeilingUnit,
          .is_oversized = (load.ops_per_s & kIsOversized) != 0};
}

}  // namespace quoris::member::gossiped_load
