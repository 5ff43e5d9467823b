// How full a disk is, by what a node still writes to it.
#pragma once

#include <cstdint>

namespace quoris::server {

// The values are sent between nodes.
enum class DiskLevel : uint8_t {
  has_room = 0,
  full = 1,       // commands that can add data are refused
  exhausted = 2,  // all writes but flushes are refused, and keys are not removed when they expire
};

}  // namespace quoris::server
