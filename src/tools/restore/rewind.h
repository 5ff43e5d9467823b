// Rewinds data directories to an earlier moment, for `--until` and `--before-flush`.
//
// Afterwards each Backup shows its directory as a copy made at that moment would, so the usual
// choice of replicas and the usual cut apply. Blocks.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "tools/restore/backup.h"
#include "tools/restore/restore.h"

namespace quoris::tools::restore {

struct Rewound {
  int64_t time_ms = 0;
  BatchId flush_batch{0};                           // if the moment is a transaction's flush
  std::vector<std::vector<BatchId>> late_prepares;  // by partition; see Directories
};

// Fails unless the directories are proven to hold every write that was acknowledged before the
// moment. `options.is_partial` turns a failed proof for a cluster into a warning.
// REQUIRES: `options` names a moment, and all backups are of one cluster.
[[nodiscard]] Result<Rewound> rewind(std::span<const std::unique_ptr<Backup>> backups,
                                     const Options& options, int64_t now_ms, const LineSink& print);

}  // namespace quoris::tools::restore
