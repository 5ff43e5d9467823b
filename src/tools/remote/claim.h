// Claim: decides whether a backup directory may upload to a remote, and under which prefix.
//
// Stores have no locks, so each writer has a prefix of its own. A writer that sees a recent index
// of another one waits, and stops if that index advances. The directory remembers its prefix in
// quoris.remote, a record.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "base/disk.h"
#include "base/env.h"
#include "tools/backup/backup.h"
#include "tools/remote/index.h"

namespace quoris::tools::remote {

struct UploadEnvironment {
  Disk& disk;
  ObjectStore& store;
  Clock& clock;
  Rng& rng;
  LineSink log;
  // Checks the checksums of a local base. Errors: corrupt if they fail.
  std::function<Status(const std::string& path)> verify_base;
};

class Claim {
 public:
  Claim(const UploadEnvironment& environment, const BackupOptions& options);

  // Looks at the remote. Returns true if it has replaced `own` with what the remote has.
  // Errors: invalid_argument and not_found if the remote is refused; already_exists if another
  // writer is live; limit_exceeded while that is unknown.
  [[nodiscard]] Result<bool> renew(Index& own);

  // A new writer must not hide the backup of another source behind its own.
  [[nodiscard]] Status check_source(const Index& own) const;

  // Uploads the index under a new name.
  [[nodiscard]] Status publish(Index& own);

  [[nodiscard]] bool has_uploaded() const { return has_uploaded_; }

  // The time of the newest state in the remote, as far as this directory knows; else 0.
  [[nodiscard]] int64_t current_ms() const { return current_ms_; }

  // As of the last renew(). The others are continuous backups.
  [[nodiscard]] const std::vector<std::string>& own_indexes() const { return own_indexes_; }

  [[nodiscard]] const std::vector<Index>& others() const { return others_; }

 private:
  struct Sighting {
    int64_t index_ms = 0;
    uint64_t since_ns = 0;
  };

  [[nodiscard]] Status check_started(bool has_index) const;
  void adopt(std::vector<Index>& indexes, Index& own);
  [[nodiscard]] Status check_others();
  [[nodiscard]] Status save() const;

  const UploadEnvironment& env_;
  const BackupOptions& options_;
  std::string writer_;
  int64_t attempted_ms_ = 0;  // no index of this directory is later
  int64_t current_ms_ = 0;
  bool has_uploaded_ = false;
  bool is_encryption_checked_ = false;
  std::string published_;  // the index that `own` continues
  uint64_t published_ns_ = 0;
  std::vector<std::string> own_indexes_;
  std::vector<std::string> other_indexes_;
  std::vector<Index> others_;
  std::map<std::string, Sighting> sightings_;  // by writer
};

}  // namespace quoris::tools::remote
