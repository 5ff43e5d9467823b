// Which directory a partition is restored from: the one whose copy is the newest.
//
// Copies are prefixes of what primaries did, so the one at the highest place has all that the
// others have (cluster/data/replica/replica_state.h). One that was being made when the directory
// was copied is no prefix, and counts only if there is no other. Pure.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "cluster/data/replica/replica_state.h"

namespace quoris::tools::restore {

struct Choice {
  std::vector<std::optional<size_t>> sources;  // of each partition; nothing: nobody has a copy
  size_t missing = 0;                          // partitions without one
  size_t unfinished = 0;                       // partitions whose copy is no prefix
};

// `directories`: the copies of each, equally many.
[[nodiscard]] Choice choose_replicas(std::span<const std::vector<data::ReplicaState>> directories);

}  // namespace quoris::tools::restore
