// A key of a request that was hashed when the request was looked up.
//
// Pure.
#pragma once

#include <cstdint>

#include "base/ids.h"

namespace quoris::server {

struct PlannedKey {
  static constexpr Slot kUnknownSlot{UINT16_MAX};

  uint32_t argument = 0;     // 0 (the command's name): none
  DbIndex db{0};             // where it lies; of shared data that is its partition
  Slot slot = kUnknownSlot;  // computed only in a sharded cluster
  uint64_t hash = 0;
};

static_assert(sizeof(PlannedKey) == 16, "each layer passes it on, so it should fit two registers");

}  // namespace quoris::server
