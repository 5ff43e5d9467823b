// `quoris backup`: writes an archive (archive.h) of a running node or cluster.
//
// The keys come from an export (docs/internals/transactions.md, "Exports"): each partition is read
// once and transactions are whole. After a failover the backup starts over, at another member if
// need be.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "base/disk.h"
#include "base/units.h"
#include "tools/backup/archive.h"
#include "tools/common/arguments.h"

namespace quoris::tools {

struct BackupOptions {
  std::string directory;  // "-": standard output
  Endpoint server;
  bool is_data_only = false;
  bool follows = false;  // see tools/continuous, which the other fields are for
  int64_t retention_ms = kSecondsPerDay * kMsPerSecond;
  int64_t base_interval_ms = kSecondsPerDay / 4 * kMsPerSecond;
  uint64_t bytes_max = 0;       // 0: the default
  std::string new_source = {};  // the id of another source that may continue the backup
};

struct BackupEnvironment {
  Disk& disk;
  Client::Edge edge;
  ByteSink standard_output;
  Status (*check_file)(const std::string& path) = nullptr;  // reads an archive back
  std::span<const std::string_view> settings;               // the names of those to back up
  LineSink print;
};

[[nodiscard]] Syntax backup_syntax();
[[nodiscard]] Result<BackupOptions> backup_options(const Arguments& arguments);
[[nodiscard]] Error directory_in_use(const std::string& directory, const std::string& file);
[[nodiscard]] Status run_backup(const BackupEnvironment& environment, const BackupOptions& options);

}  // namespace quoris::tools
