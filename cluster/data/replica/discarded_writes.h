// DiscardedWrites: the file in which outvoted replicas save what a resync is about to discard.
//
// The file, discarded-<unix ms>.aof in the data directory, holds RESP commands. All partitions that
// are outvoted at about the same time share one. A node never reads it. staging/discard_saver.h
// writes the commands. docs/internals/restores.md, "Discarded writes".
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "cluster/data/staging/staging_area.h"

namespace quoris::data {

inline constexpr std::string_view kDiscardedPrefix = "discarded-";
inline constexpr size_t kDiscardedFilesMax = 8;

[[nodiscard]] bool is_discarded_file(std::string_view name);

class DiscardedWrites {
 public:
  // A replica's part of the file. The file stays open while a part exists.
  struct Part {
    std::shared_ptr<File> file = nullptr;  // null until the first write
    uint64_t end = 0;
    uint64_t generation = 0;
  };

  DiscardedWrites(const ReplicatorParts& parts, StagingArea& staging)
      : parts_(parts), staging_(staging) {}

  // Returns false on a node without a log.
  [[nodiscard]] bool is_enabled() const;

  // Appends whole commands, if the disk then still has `spare_bytes` and the file's size free.
  [[nodiscard]] Status append(Part& part, std::span<const std::string_view> pieces,
                              uint64_t spare_bytes);
  // Makes the part durable. Returns nothing while the fsync runs.
  [[nodiscard]] std::optional<Status> sync(const Part& part);
  // Logs that a replica continues without its whole part, at most once a minute.
  void note_failure(PartitionIndex partition, const Error& error);
  void tick();

 private:
  [[nodiscard]] Status begin_file();
  [[nodiscard]] Status remove_old_files();
  void finish_sync();

  const ReplicatorParts& parts_;
  StagingArea& staging_;
  std::shared_ptr<File> file_;  // shared with the parts, and with the job that fsyncs it
  std::string name_;
  uint64_t size_ = 0;
  uint64_t synced_ = 0;
  uint64_t syncing_ = 0;     // the size that the running fsync covers
  uint64_t generation_ = 0;  // incremented when written bytes are lost
  uint64_t written_us_ = 0;
  uint64_t next_warning_us_ = 0;
  std::shared_ptr<std::optional<Status>> sync_;  // the running job sets the result
};

}  // namespace quoris::data
