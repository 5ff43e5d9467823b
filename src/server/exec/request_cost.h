// RequestCost: estimates what data commands allocate for their own arguments while they run.
//
// Handlers ask only for what exceeds that (base/memory_guard.h). The request itself is not
// included, because it is in memory already.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "base/memory_guard.h"
#include "command/table.h"
#include "store/keyspace/keyspace.h"

namespace quoris::server {

struct RequestCost {
  // How the commands run.
  struct Path {
    uint64_t batch_copies = 0;   // of the encoded batch; 0 if nothing is logged
    uint64_t backlog_bytes = 0;  // a batch up to this size has one more copy
    bool is_undoable = false;
  };

  // With a `keyspace` it is slower and lower: it allows for replaced strings and absent keys.
  void add(const command::Command& command, std::span<const std::string_view> arguments,
           store::Keyspace* keyspace = nullptr);

  // MemoryNeed::allocated is the whole peak, including the copies of the batch.
  [[nodiscard]] MemoryNeed need(const Path& path) const;

  uint64_t stored = 0;
  uint64_t replaced = 0;  // the part of `stored` for which old values are freed
  uint64_t largest_replaced = 0;
  uint64_t working = 0;
  uint64_t outbox = 0;
  uint64_t logged = 0;
  uint64_t mutations = 0;
};

// Returns about the number of keys in a request of so many words. `third_word` may be empty.
[[nodiscard]] uint64_t estimate_keys(const command::Command& command, size_t words,
                                     std::string_view third_word);

}  // namespace quoris::server
