// A stream as commands of Redis 7: its entries, its groups with what is pending in them, and the
// ids and counts behind which it goes on. Only when a consumer was last seen can't be said. Pure.
#pragma once

#include <functional>
#include <string_view>

#include "base/command_sink.h"
#include "types/stream/value/stream_value.h"

namespace quoris::types::stream {

// Visits the entries in the order of their IDs.
using EntrySource = std::function<void(const store::StreamValue::Visit&)>;

// `stream` provides everything but the entries. REQUIRES: the key does not exist.
void write_stream(std::string_view key, const store::StreamValue& stream,
                  const EntrySource& entries, CommandSink& out);

}  // namespace quoris::types::stream
