// Claim: decides whether a backup directory may upload to a remote, and under which prefix.
//
// Stores have no locks, so each writer has a prefix of its own. A writer that finds a new index of
// another one waits, and stops if that index advances. The directory remembers its prefix in
// quoris.remote, a record.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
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
  // See BackupSource::restored_from().
  std::function<std::string()> restored_from = [] { return std::string(); };
  // The process is about to end, so only the newest state matters.
  std::function<bool()> is_finishing = [] { return false; };
  // The monotonic time of the source's last answer.
  std::function<uint64_t()> source_heard_ns = [] { return UINT64_MAX; };
};

class Claim {
 public:
  Claim(const UploadEnvironment& environment, const BackupOptions& options);

  // Lists the remote. May replace `own` with what the remote has, which changes its writer.
  // Errors: invalid_argument and not_found if the remote is refused; already_exists if another
  // writer is live; limit_exceeded while that is unknown.
  [[nodiscard]] Result<Listing> renew(Index& own);

  // A writer must not hide the backup of another source behind its own, unless its source was
  // restored from that backup. `own` then names its predecessor. Errors: unsupported.
  [[nodiscard]] Status check_source(Index& own) const;

  // Uploads the index under a new name.
  [[nodiscard]] Status publish(Index& own);

  [[nodiscard]] bool has_uploaded() const { return has_uploaded_; }

  // The time of the newest state in the remote, as far as this directory knows; else 0.
  [[nodiscard]] int64_t current_ms() const { return current_ms_; }

  // The last index that is known to be in the remote, and the one before. Without one, no writer.
  [[nodiscard]] const Index& published() const { return published_; }

  [[nodiscard]] const Index& previous() const { return previous_; }

  // Returns the time since this process has published, or a very long one.
  [[nodiscard]] int64_t silent_ms() const;

  // Another writer may have taken this one for stopped, so a listing must precede the next index.
  [[nodiscard]] bool is_overdue() const { return silent_ms() >= published_.silence_ms; }

  // As of the last renew().
  [[nodiscard]] const std::vector<Index>& others() const { return others_; }

 private:
  struct Sighting {
    int64_t number = 0;
    uint64_t since_ns = 0;
  };

  [[nodiscard]] Status check_started(const Listing& files, bool has_index);
  void adopt(std::vector<Index>& indexes, Index& own);
  [[nodiscard]] Status check_others();
  [[nodiscard]] Status save() const;

  const UploadEnvironment& env_;
  const BackupOptions& options_;
  std::string writer_;
  int64_t attempted_ = 0;  // no index of this directory has a higher number
  int64_t current_ms_ = 0;
  bool has_uploaded_ = false;
  bool is_key_known_ = false;  // it has opened an index, or may start the remote
  std::optional<StoreSetup> setup_;
  Index published_;
  Index previous_;
  std::optional<uint64_t> published_ns_;
  std::vector<std::string> other_indexes_;  // the newest of each writer
  uint64_t others_read_ns_ = 0;
  std::vector<Index> others_;
  std::map<std::string, Sighting> sightings_;  // by writer
};

}  // namespace quoris::tools::remote
