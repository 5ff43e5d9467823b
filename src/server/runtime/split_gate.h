// SplitGate: keeps data commands from starting while the cluster splits into partitions.
//
// SplitProgress (routing/split_progress.h) sets its state. Unlike a CLIENT PAUSE, no client can end
// the hold. docs/internals/rebalancing.md, "The split".
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "command/table.h"

namespace quoris::server {

enum class SplitGate : uint8_t {
  open,
  holding,   // data commands wait
  refusing,  // they get -LOADING, because the store and the map have long had different partitions
};

// Returns true if the command may be routed to a partition. WAIT adapts to a split by itself.
[[nodiscard]] bool depends_on_partitions(const command::Command& command,
                                         std::span<const std::string_view> arguments);

}  // namespace quoris::server
