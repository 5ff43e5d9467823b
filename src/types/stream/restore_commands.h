// A stream as commands of Redis 7: its entries, its groups with what is pending in them, and the
// ids and counts behind which it goes on. Only when a consumer was last seen can't be said. Pure.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "base/command_sink.h"
#include "types/stream/value/stream_value.h"

namespace quoris::types::stream {

// Redis 6.2 has no counters of added, deleted and read entries.
enum class Counters : uint8_t { written, omitted };

class StreamCommands {
 public:
  virtual ~StreamCommands() = default;

  // REQUIRES: the entries come in the order of their IDs.
  virtual void add(const store::StreamEntry& entry) = 0;
  virtual void finish() = 0;
};

// `stream` provides everything but the entries.
// REQUIRES: the key does not exist, and all arguments outlive the result.
[[nodiscard]] std::unique_ptr<StreamCommands> begin_stream_commands(
    std::string_view key, const store::StreamValue& stream, CommandSink& out,
    Counters counters = Counters::written);

}  // namespace quoris::types::stream
