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
#include "tools/common/client.h"

namespace quoris::tools {

struct BackupOptions {
  std::string directory;  // "-": standard output
  Client::Options source;
  bool is_data_only = false;
  bool shows_help = false;
};

struct BackupEnvironment {
  Disk& disk;
  Client::Edge edge;
  ByteSink standard_output;
  std::span<const std::string_view> settings;  // the names of those to back up
  LineSink print;
};

[[nodiscard]] Result<BackupOptions> parse_backup_options(std::span<const std::string> words);
[[nodiscard]] std::string backup_help_text();
[[nodiscard]] Status run_backup(const BackupEnvironment& environment, const BackupOptions& options);

}  // namespace quoris::tools
