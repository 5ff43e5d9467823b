// ColdBytes: an estimate of where the keys are that eviction should take next (eviction.h).
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "base/ids.h"

namespace quoris::store {

// One sampled cold key, with the bytes of all keys that it stands for.
struct ColdBytes {
  DbIndex db{0};
  uint64_t bytes = 0;
};

// Calls sample_cold_bytes() with the node's policy, for the databases that `includes` accepts.
using ColdSampler = std::function<std::vector<ColdBytes>(
    const std::function<bool(DbIndex)>& includes, uint64_t wanted)>;

}  // namespace quoris::store
