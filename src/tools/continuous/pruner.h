// Pruner: applies the retention and the size limit to the directory of a continuous backup. The
// newest base and the held ones always stay. Age alone removes none that a remote still lacks.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "tools/backup/backup.h"
#include "tools/continuous/retention.h"

namespace quoris::tools::continuous {

class Pruner {
 public:
  // Kept free besides the space for the next base.
  static constexpr uint64_t kFreeBytesMin = uint64_t{64} << 20;

  Pruner(Catalog& catalog, const BackupOptions& options, LineSink log)
      : catalog_(catalog), options_(options), log_(std::move(log)) {}

  // The files that are being written or uploaded.
  struct InUse {
    persistence::JournalFiles* journal = nullptr;           // of the newest base
    std::string base = {};                                  // the name of an unfinished one
    const std::set<std::string>* uploaded_bases = nullptr;  // null without a remote
  };

  // Also reloads the catalog, and removes its leftovers.
  [[nodiscard]] Status prune(const RetentionTime& time, const InUse& in_use);

  [[nodiscard]] uint64_t size_limit() const;

  [[nodiscard]] uint64_t newest_base_bytes() const { return newest_base_bytes_; }

  [[nodiscard]] bool has_free(uint64_t bytes) const;

 private:
  [[nodiscard]] Status remove_unneeded(const InUse& in_use);
  // Removes or renames one file. Returns false if all stay.
  [[nodiscard]] Result<bool> prune_one(const Retention& retention, const InUse& in_use);
  [[nodiscard]] Result<bool> remove(const Base& base, const std::string& log_line);
  // Returns an empty string if there is room. `spared_bytes` may stay even beyond the size limit.
  [[nodiscard]] std::string_view lack_of_room(uint64_t spared_bytes, const InUse& in_use) const;
  // Returns the size of a base and its journal. It is the oldest of its history.
  [[nodiscard]] uint64_t bytes_of(size_t base) const;
  [[nodiscard]] bool is_uploaded(size_t base, const InUse& in_use) const;
  [[nodiscard]] persistence::JournalFiles opened_journal(size_t base) const;
  [[nodiscard]] uint64_t size_of(const std::string& name) const;

  Catalog& catalog_;
  const BackupOptions& options_;
  LineSink log_;
  std::set<std::string> trimmed_;  // bases before which no journal file is left
  uint64_t newest_base_bytes_ = 0;
  uint64_t largest_base_bytes_ = 0;  // so that a flush doesn't lower the default limit
};

}  // namespace quoris::tools::continuous
