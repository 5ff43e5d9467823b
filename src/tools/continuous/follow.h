// `quoris backup --follow`: keeps a directory (catalog.h) current.
#pragma once

#include "tools/backup/backup.h"

namespace quoris::tools::continuous {

// Runs until the process ends. Returns only if the local disk fails, or if the source is unusable
// from the start.
[[nodiscard]] Status follow(const BackupEnvironment& environment, const BackupOptions& options);

}  // namespace quoris::tools::continuous
