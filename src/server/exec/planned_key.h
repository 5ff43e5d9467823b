// A key of a request that was hashed when the request was looked up.
//
// Pure.
#pragma once

#include <cstdint>

#include "base/ids.h"

namespace quoris::server {

struct PlannedKey {
  uint32_t argument = 0;  // 0 (the command's name): none
  uint64_t hash = 0;
  DbIndex db{0};  // where it lies; of shared data that is its partition
  Slot slot{0};   // set only for shared data
};

}  // namespace quoris::server
