// DiscardedWrites: saves what an outvoted replica is about to lose in a resync.
//
// The file, discarded-<unix ms>.aof in the data directory, has a RESTORE command for each of the
// newest values that the resync removes or replaces. The discarded changes made the newest of them.
// The file is written before the data changes, and fsynced in the background. A node never reads
// it, and a failure to write it doesn't hold up the resync.
// docs/internals/restores.md, "Discarded writes".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/data/replica/replica_store.h"
#include "cluster/data/staging/staging_area.h"

namespace quoris::data {

inline constexpr std::string_view kDiscardedPrefix = "discarded-";
inline constexpr size_t kDiscardedFilesMax = 8;
// Larger: more values are kept. Smaller: the event loop is blocked for less time.
inline constexpr size_t kDiscardedFileBytesMax = size_t{4} << 20;

// The keys with the highest versions among those that it is given.
class NewestKeys {
 public:
  struct Key {
    store::Version version = store::kNoVersion;
    DbIndex db{0};
    std::string name;
  };

  // The node's `partitions` share one budget.
  explicit NewestKeys(size_t partitions);

  void add(store::Version version, DbIndex db, std::string_view name);
  // Returns the keys, the newest first.
  [[nodiscard]] std::vector<Key> take();

 private:
  size_t bytes_max_;
  size_t bytes_ = 0;
  std::vector<Key> heap_;  // the oldest is on top
};

class DiscardedWrites {
 public:
  DiscardedWrites(const ReplicatorParts& parts, const store::PartitionLayout& layout,
                  StagingArea& staging)
      : parts_(parts), layout_(layout), staging_(staging) {}

  // Saves the present values of these keys.
  void save(PartitionIndex partition, NewestKeys keys);
  // Saves some values of a partition that is about to be cleared.
  void save_all(PartitionIndex partition);
  void tick();

 private:
  [[nodiscard]] Status append(std::string_view commands);
  [[nodiscard]] Status begin_file();

  const ReplicatorParts& parts_;
  const store::PartitionLayout& layout_;
  StagingArea& staging_;
  // All partitions that are outvoted at about the same time share a file.
  std::shared_ptr<File> file_;  // shared with the job that fsyncs it
  uint64_t size_ = 0;
  uint64_t saved_us_ = 0;
  bool needs_sync_ = false;
  std::shared_ptr<std::optional<Status>> sync_;  // the job sets the result
};

}  // namespace quoris::data
