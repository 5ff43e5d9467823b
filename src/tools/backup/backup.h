// `quoris backup`: writes an archive (archive.h) of a running node or cluster.
//
// The keys come from an export (docs/transactions.md, "Exports"): each partition is read once and
// transactions are whole. After a failover the backup starts over, at another member if need be.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "base/disk.h"
#include "tools/backup/archive.h"
#include "tools/common/arguments.h"

namespace quoris::tools {

struct BackupOptions {
  std::string directory;  // "-": standard output
  Endpoint server;
  bool is_data_only = false;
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
[[nodiscard]] Status run_backup(const BackupEnvironment& environment, const BackupOptions& options);

}  // namespace quoris::tools
