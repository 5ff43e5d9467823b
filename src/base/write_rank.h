// WriteRank: which pipelined writes keep their order across the partitions of a cluster.
//
// Programs store data first, and then announce it or release a lock. So a write takes effect only
// after its connection's earlier writes of a lower rank. docs/internals/requests.md,
// "Relaxed order".
#pragma once

#include <cstdint>

namespace quoris {

enum class WriteRank : uint8_t {
  none,     // reads and hints
  plain,    // all writes that have no higher rank
  remove,   // deletes of keys, and scripts that may write
  push,     // additions to lists, sorted sets and streams
  message,  // PUBLISH and SPUBLISH
};

}  // namespace quoris
