// Uploads a single backup, under a prefix of its own.
#pragma once

#include "tools/backup/backup.h"
#include "tools/remote/object_store.h"

namespace quoris::tools::remote {

// Errors: invalid_argument and not_found if the remote is refused, and the store's.
[[nodiscard]] Status check_remote(ObjectStore& store, const BackupOptions& options);

// With --retention, this then removes the single backups that are older.
[[nodiscard]] Status upload_single(const BackupEnvironment& environment,
                                   const BackupOptions& options, FileBytes archive,
                                   int64_t began_ms);

}  // namespace quoris::tools::remote
