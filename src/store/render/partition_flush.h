// A flush of one partition of many, as a client in mode `slots` causes it.
//
// No command flushes only those keys at a follower, so each is removed by name. The removal of a
// *marker* key, which doesn't exist, comes first. `quoris restore --before-flush` looks for that.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "store/write/writer.h"

namespace quoris::store {

struct PartitionFlush {
  uint64_t partition = 0;
  bool is_all = false;  // all databases, instead of the selected one
};

// Returns nothing for any other key.
[[nodiscard]] std::optional<PartitionFlush> parse_flush_marker(std::string_view key);

// Renders the flush that the writer is about to make. Returns false instead if the flush is not
// limited to a partition, or has too many keys.
[[nodiscard]] bool render_partition_flush(Store& store, const Writer& writer, bool is_all);

}  // namespace quoris::store
