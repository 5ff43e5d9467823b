// The replication module's part of the node's memory budget, in bytes.
#pragma once

#include <cstddef>

namespace quoris::member {

struct MemoryLimits {
  size_t backlog = size_t{64} << 20;      // repl-backlog-size
  size_t peer_buffer = size_t{64} << 20;  // replication-buffer-limit
  size_t tombstones = size_t{48} << 20;
  // The data of incoming resyncs that may wait in memory. As much again may wait for an fsync.
  size_t staging = size_t{8} << 20;
};

struct MemoryUse {
  size_t backlog = 0;
  size_t peer_buffers = 0;
  size_t tombstones = 0;
  size_t results = 0;
  size_t results_limit = 0;
  size_t staging = 0;
};

}  // namespace quoris::member
