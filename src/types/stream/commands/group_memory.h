// What the commands of consumer groups ask of the memory budget. They also run on a full node.
//
// A consumer with few pending entries is draining its stream, and may use the memory that is kept
// for consumers. So it goes on working when others have filled the node by not acknowledging.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "command/data_context.h"
#include "types/stream/value/stream_value.h"

namespace quoris::command {

// Returns the kind of growth that one more pending entry of this consumer is.
[[nodiscard]] Growth growth_of_delivery(const store::StreamGroup& group, std::string_view consumer);

// Returns how many of `count` new entries the consumer may get. That is at least one, which the
// command has asked for before it changed anything. `planned_bytes` is what it will add to
// other streams.
[[nodiscard]] uint64_t deliverable_entries(DataContext& context, const store::StreamGroup& group,
                                           std::string_view consumer, uint64_t count,
                                           uint64_t planned_bytes);

// Returns the memory of the pending entries that the option FORCE creates for these IDs.
[[nodiscard]] uint64_t growth_by_force(const store::StreamValue& stream,
                                       const store::StreamGroup& group,
                                       std::span<const store::StreamId> ids);

}  // namespace quoris::command
