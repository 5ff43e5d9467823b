// PopDemand: what a blocking command would take, judging by its arguments. Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "command/table.h"
#include "routing/blocking/protocol.h"

namespace quoris::server {

struct PopDemand {
  static constexpr uint64_t kNoBacklog = UINT64_MAX;
  // A new command that leaves this many elements needs no permit. Each permit takes a round trip,
  // so otherwise busy workers would keep queueing behind each other, however many jobs wait.
  static constexpr uint64_t kElementsLeftMin = 8;

  std::vector<std::string_view> keys{};  // by priority; empty if the command takes nothing
  store::Type type = store::Type::list;
  std::string_view group{};
  // A new command may run before earlier clients if a key has this many elements.
  uint64_t backlog = kNoBacklog;
  uint32_t count = ReportedWaiter::kAll;

  // The result refers to the words. REQUIRES: the command is blocking, and its arity fits.
  [[nodiscard]] static PopDemand of(const command::Command& command,
                                    std::span<const std::string_view> words);

  [[nodiscard]] PermitQueue queue(DbIndex database, std::string_view key) const {
    return {database, std::string(key), type, std::string(group)};
  }
};

}  // namespace quoris::server
