// The limits of the buffers and flow-control windows that a node keeps besides its keys.
//
// Each limit is a share of the *headroom*, which is a third of `maxmemory`, or the space between
// `maxmemory` and `memory-limit` if that is less. Without `maxmemory` it is a quarter of
// `memory-limit`. The shares leave about half of the headroom to the program's code and to large
// values in transit. Pure. docs/internals/memory.md.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "server/settings/settings.h"

namespace quoris::server {

// All in bytes.
struct BufferLimits {
  uint64_t resident = 0;  // the resident size that the process should stay below
  uint64_t headroom = 0;
  uint64_t backlog = 0;      // repl-backlog-size
  uint64_t peer_buffer = 0;  // replication-buffer-limit, which also bounds the result tables
  uint64_t journal_lag = 0;  // what the journal keeps beyond `backlog` for an active reader
  uint64_t spools = 0;       // the text that waits to be merged into the journal
  uint64_t tombstones = 0;
  uint64_t requests = 0;    // the open requests of this node's clients
  uint64_t staging = 0;     // a resync stages the rest on disk
  uint64_t exports = 0;     // an export keeps the rest on disk
  uint64_t log_sync = 0;    // this much unsynced log starts an fsync
  uint64_t log = 0;         // this much unsynced log makes writers wait for the fsync
  uint64_t free_pages = 0;  // what the allocator may keep for reuse when memory is short
  uint64_t buffers = 0;     // what fits beside `maxmemory`, the code and the allocator's overhead
  uint64_t reserve = 0;     // the part of `maxmemory` that may be kept free for buffers beyond that
};

[[nodiscard]] BufferLimits buffer_limits(const SettingValues& values);

// Returns the reserve that a full node needs before its first large value, which may have a
// twentieth of `memory-limit`. It is 0 from a limit of 640 MB on.
[[nodiscard]] uint64_t initial_reserve(const SettingValues& values);

// Returns the memory for a primary's table of the keys that blocked clients wait for.
[[nodiscard]] uint64_t wait_registrations_limit(const SettingValues& values);

// Sets the settings whose defaults follow these limits, unless `is_explicit` is true.
void derive_memory_defaults(SettingValues& values,
                            const std::function<bool(std::string_view name)>& is_explicit);

// Returns the defaults of all settings for a node with these memory settings.
[[nodiscard]] SettingValues defaults_beside(const SettingValues& values);

}  // namespace quoris::server
