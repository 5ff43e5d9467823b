// ScriptMemory: asks the memory budget for one run or compilation of a script.
//
// As a MemoryGuard it serves the interpreter. It also makes sure that the script's writes and
// messages leave room for their copies, which are made only when the script has ended.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "base/memory_guard.h"
#include "server/storage/memory_budget.h"

namespace quoris::command {
struct Command;
}

namespace quoris::server {

class Caller;
class Exec;

// Returns the limit of the loaded scripts: half of what the keys leave of the data limit, and at
// least a sixteenth of that limit. So generated scripts don't make a node refuse writes.
[[nodiscard]] uint64_t script_cache_limit(Storage& storage);

class ScriptMemory final : public MemoryGuard {
 public:
  struct Parts {
    Runtime& runtime;
    Storage& storage;
    Exec& exec;
    const Caller* caller = nullptr;  // null if no client gets the refusal
    std::string_view command = {};
    MemoryGuard* command_memory = nullptr;  // knows the copies of replies and mutations
    MemoryPriority priority = MemoryPriority::client;
  };

  explicit ScriptMemory(const Parts& parts) : parts_(parts) {}

  [[nodiscard]] bool make_room(const MemoryNeed& need) override;
  [[nodiscard]] bool has_room(uint64_t bytes) const override;

  [[nodiscard]] bool has_dropped_reply() const override { return false; }

  // Returns false if the script must end instead of running this write, PUBLISH or sequenced read.
  [[nodiscard]] bool admit(const command::Command& command,
                           std::span<const std::string_view> arguments);

  // Returns true if the undo log may allocate so many bytes. REQUIRES: there is a caller.
  [[nodiscard]] bool admit_undo(uint64_t bytes);

  // Counts and logs a refusal.
  void refuse(std::string_view reason);

 private:
  [[nodiscard]] bool has_room_for_data(uint64_t bytes);
  [[nodiscard]] bool has_room_for_copies(const command::Command& command, uint64_t bytes);

  Parts parts_;
  uint64_t unchecked_bytes_ = 0;
  uint64_t sent_bytes_ = 0;        // of messages, and of the keys that a sequenced script reads
  uint64_t first_heap_bytes_ = 0;  // at the first check
  bool has_published_ = false;
};

}  // namespace quoris::server
