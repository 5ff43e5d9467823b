// `quoris backup`: writes an archive (archive.h) of a running node or cluster.
//
// The keys come from an export (docs/internals/transactions.md, "Exports"): each partition is read
// once and transactions are whole. After a failover the backup starts over, at another member if
// need be.
#pragma once

#include <set>
#include <span>
#include <string>
#include <string_view>

#include "base/disk.h"
#include "base/units.h"
#include "tools/backup/archive.h"
#include "tools/common/arguments.h"
#include "tools/remote/object_store.h"

namespace quoris::tools {

struct BackupOptions {
  std::string directory;  // "-": standard output; empty: only the remote
  Endpoint server;
  std::string remote = {};
  std::string forgotten = {};  // --forget: the name of a backup; nothing is backed up
  bool starts_remote = false;  // --init
  bool is_unencrypted = false;
  bool has_retention = false;  // it was given
  bool is_data_only = false;
  bool follows = false;  // see tools/continuous, which the other fields are for
  int64_t retention_ms = kSecondsPerDay * kMsPerSecond;
  int64_t base_interval_ms = kSecondsPerDay / 4 * kMsPerSecond;
  uint64_t bytes_max = 0;       // 0: the default
  std::string new_source = {};  // the id of another source that may continue the backup
  int64_t release_ms = 0;       // see continuous/retention.h
  int64_t upload_interval_ms = 20 * kMsPerSecond;
};

struct UploadStatus {
  bool has_tried = false;
  Status refusal = ok();   // an error ends the backup
  int64_t current_ms = 0;  // the source's time up to which the remote restores; 0 if it doesn't
  int64_t held_ms = 0;     // the --release for all that the remote holds; 0 if it holds nothing
  std::set<std::string> uploaded_bases = {};  // their local files are no longer needed
};

// The uploader of a continuous backup (tools/remote/uploader.h). No call waits for the store.
class Uploads {
 public:
  virtual ~Uploads() = default;

  // REQUIRES: the directory is locked.
  virtual void start() = 0;
  // Says that the directory has a new base, or much new journal.
  virtual void wake() = 0;
  // Passes on BackupSource::restored_from().
  virtual void note_restore(const std::string& state) = 0;
  [[nodiscard]] virtual UploadStatus status() = 0;

 protected:
  Uploads() = default;
  Uploads(const Uploads&) = delete;
  Uploads& operator=(const Uploads&) = delete;
};

struct BackupEnvironment {
  Disk& disk;
  Client::Edge edge;
  ByteSink standard_output;
  Status (*check_file)(const std::string& path) = nullptr;  // reads an archive back
  std::span<const std::string_view> settings;               // the names of those to back up
  LineSink print;
  // These are set with --remote.
  std::function<bool()> is_stopping = [] { return false; };
  Uploads* uploads = nullptr;
  remote::ObjectStore* store = nullptr;
  Rng* rng = nullptr;
  Spooler spool = nullptr;
  std::function<Result<TemporaryFile>(const std::string& path)> map = nullptr;
};

[[nodiscard]] Syntax backup_syntax();
[[nodiscard]] Result<BackupOptions> backup_options(const Arguments& arguments);
[[nodiscard]] Error directory_in_use(const std::string& directory, const std::string& file);
[[nodiscard]] Status run_backup(const BackupEnvironment& environment, const BackupOptions& options);

}  // namespace quoris::tools
