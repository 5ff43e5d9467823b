// Uploads a single backup, under a prefix of its own.
#pragma once

#include <string>
#include <vector>

#include "tools/backup/backup.h"
#include "tools/backup/source.h"

namespace quoris::tools::remote {

// Returns the newest index of each writer. Errors: invalid_argument and not_found if the remote is
// refused, and the store's.
[[nodiscard]] Result<std::vector<std::string>> check_remote(const BackupEnvironment& environment,
                                                            const BackupOptions& options);

struct SingleBackup {
  FileBytes archive;
  int64_t began_ms = 0;           // by the source's clock
  std::vector<std::string> seen;  // from check_remote()
};

// With --retention, this also removes the single backups that are older, except the last few.
[[nodiscard]] Status upload_single(const BackupEnvironment& environment,
                                   const BackupOptions& options, const BackupSource& source,
                                   const SingleBackup& backup);

}  // namespace quoris::tools::remote
