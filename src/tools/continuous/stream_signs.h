// Finds heartbeats and flushes in the replication stream without parsing it. A resumed backup may
// begin within a command, and a parser would cost more than all its other work. Pure.
//
// A value that contains such a command in the protocol's encoding counts too. So these signs decide
// only times and retention, never what is restored.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace quoris::tools::continuous {

// Returns the time in the last whole `PING <ms>`.
[[nodiscard]] std::optional<int64_t> last_heartbeat_ms(std::string_view bytes);

[[nodiscard]] bool has_only_heartbeats(std::string_view bytes);

class FlushFinder {
 public:
  // Takes the next bytes of the stream. Returns true if a flush ends in them, or just before them.
  [[nodiscard]] bool finds_flush(std::string_view bytes);

 private:
  std::string tail_;
};

}  // namespace quoris::tools::continuous
