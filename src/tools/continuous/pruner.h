// Pruner: removes the oldest bases of a continuous backup, and their journals. The newest base and
// its journal always stay.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "tools/backup/backup.h"
#include "tools/continuous/catalog.h"

namespace quoris::tools::continuous {

class Pruner {
 public:
  // Kept free besides the space for the next base.
  static constexpr uint64_t kFreeBytesMin = uint64_t{64} << 20;

  Pruner(Catalog& catalog, const BackupOptions& options, LineSink log)
      : catalog_(catalog), options_(options), log_(std::move(log)) {}

  // The files that are being written.
  struct InUse {
    persistence::JournalFiles* journal = nullptr;  // of the newest base
    std::string base = {};                         // the name of an unfinished one
  };

  // Also reloads the catalog, and removes its leftovers.
  [[nodiscard]] Status prune(int64_t now_ms, const InUse& in_use);

  [[nodiscard]] uint64_t size_limit() const;

  [[nodiscard]] uint64_t newest_base_bytes() const { return newest_base_bytes_; }

  [[nodiscard]] bool has_free(uint64_t bytes) const;

 private:
  [[nodiscard]] Status remove_unneeded(const InUse& in_use);
  // Returns an empty string if the oldest base stays.
  [[nodiscard]] std::string_view reason_to_prune(int64_t now_ms, const InUse& in_use) const;
  [[nodiscard]] bool exceeds_size_limit() const;
  [[nodiscard]] persistence::JournalFiles oldest_journal() const;
  [[nodiscard]] uint64_t size_of(const std::string& name) const;

  Catalog& catalog_;
  const BackupOptions& options_;
  LineSink log_;
  uint64_t newest_base_bytes_ = 0;
  uint64_t largest_base_bytes_ = 0;  // so that a flush doesn't lower the default limit
};

}  // namespace quoris::tools::continuous
