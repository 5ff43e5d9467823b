// LogStart: a restore point of a data directory whose files still exist. Blocks.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "persistence/manifest.h"
#include "store/version.h"

namespace quoris::tools::restore {

struct LogStart {
  persistence::RestorePoint point;
  store::Version version = store::kNoVersion;  // of the node's clock when the snapshot began
  // Where a gap in the log follows. Nothing: the log goes on to the directory's last write.
  std::optional<persistence::LogPosition> log_end = std::nullopt;
};

// Returns the starts of the newest unbroken part of the log first, and in each part the oldest
// start first. Returns none for a directory that was written with `appendonly no`.
[[nodiscard]] Result<std::vector<LogStart>> find_log_starts(Disk& disk,
                                                            const std::string& directory);

// Returns the lines of `quoris check` that say which moments can be restored.
[[nodiscard]] std::vector<std::string> describe_log_starts(Disk& disk,
                                                           const std::string& directory);

}  // namespace quoris::tools::restore
