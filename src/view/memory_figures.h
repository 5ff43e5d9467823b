// What the node knows of its memory, taken together at one moment.
//
// Bytes. `overhead` is what is not data: the start, the clients, what waits for the disk, the
// dictionaries' tables.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/host.h"
#include "base/ids.h"

namespace quoris::server {

struct NodeView;

struct DatabaseMemory {
  DbIndex db{0};
  uint64_t table = 0;  // the dictionary without its entries
};

// One part of the memory budget (server/settings/buffer_limits.h).
struct MemoryPart {
  std::string_view name;
  uint64_t used = 0;
  uint64_t limit = 0;
};

struct MemoryFigures {
  uint64_t used = 0;
  uint64_t peak = 0;
  uint64_t startup = 0;
  uint64_t clients = 0;
  uint64_t log = 0;          // its buffers
  uint64_t uncounted = 0;    // by `maxmemory`
  uint64_t replication = 0;  // all that the data path keeps for other nodes
  uint64_t backlog = 0;      // a part of that
  uint64_t overhead = 0;
  uint64_t dataset = 0;   // used, less the overhead
  int64_t unclaimed = 0;  // used, less all that some module accounts for
  uint64_t resident = 0;
  uint64_t keys = 0;
  uint64_t clients_count = 0;
  uint64_t lazily_pending = 0;  // entries
  AllocatorStats allocator;
  std::vector<MemoryPart> parts;
  std::vector<DatabaseMemory> databases;  // those with keys

  // Shares in percent: of the dataset in what was allocated since the start, of `used` in `peak`.
  [[nodiscard]] double dataset_percent() const;
  [[nodiscard]] double peak_percent() const;
  // Leaves out what waits for the disk, which goes as the disk writes.
  [[nodiscard]] uint64_t bytes_per_key() const;

  // Pages in use against bytes in use, memory in the allocator against pages in use, memory of
  // the process against the allocator's, and against the bytes in use.
  [[nodiscard]] double allocator_fragmentation() const;
  [[nodiscard]] double allocator_rss() const;
  [[nodiscard]] double rss_overhead() const;
  [[nodiscard]] double fragmentation() const;
};

// Asks system and allocator: tens of microseconds, and a walk over the sessions.
[[nodiscard]] MemoryFigures memory_figures(NodeView& node);

// a / b, 0 where b is.
[[nodiscard]] double ratio(uint64_t a, uint64_t b);

// a - b, negative if b is larger.
[[nodiscard]] int64_t difference(uint64_t a, uint64_t b);

// "895.13K", as INFO's *_human fields and the doctors show bytes.
[[nodiscard]] std::string human_bytes(uint64_t bytes);

}  // namespace quoris::server
