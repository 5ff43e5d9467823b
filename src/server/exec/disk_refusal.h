// Which writes a full disk refuses (server/storage/disk_space.h).
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "base/ids.h"
#include "command/table.h"

namespace quoris::server {

class Storage;

struct DiskDemand {
  const command::Command& command;
  uint32_t flags = 0;  // of the command, or of all that it runs
  std::span<const std::string_view> arguments{};
  uint64_t queued_bytes = 0;  // for EXEC
};

// Returns `error`, which a partition has for writes, or nothing if that error spares the command.
[[nodiscard]] std::string_view unless_spared(std::string_view error,
                                             const command::Command& command, uint32_t flags);

// Returns the error for a command on the keyspace, or nothing. The caller can skip this while the
// write gate allows GateAction::unmetered_write.
[[nodiscard]] std::string_view disk_refusal(Storage& storage, DbIndex db, const DiskDemand& demand);

}  // namespace quoris::server
