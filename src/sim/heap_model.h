// The heap of a simulated node. All nodes share one real heap, so each node's own is computed from
// what it holds: the same in every run of a seed.
#pragma once

#include <cstdint>

#include "node/node.h"

namespace quoris::sim {

// Bytes of keys, scripts and queries, and of all buffers: the open batch, the undo log, the log,
// clients, held messages, replication and the send queues of the links.
[[nodiscard]] uint64_t modeled_heap_bytes(server::Node& node);

// What `memory-limit` applies to: the heap and the code.
[[nodiscard]] uint64_t modeled_resident_bytes(server::Node& node);

}  // namespace quoris::sim
