// The installation file, resync-<boot>-<number>.qstg: the batches of a resync that is too large for
// memory. Unlike a spill file it is fsynced, and outlives a crash.
//
// The file is a sequence of records. Each has a header of 40 bytes, and then a batch in the format
// of persistence/mutation_codec.h. The header holds four varints, padded with zeros: the
// StagedKind, the batch's size, its XXH3-64, and the XXH3-64 of the first three varints.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "cluster/data/staging/staged_batches.h"

namespace quoris::data {

class InstallationWriter {
 public:
  // `permit` is from StagingArea::take_write_permit().
  InstallationWriter(StagingArea& area, std::shared_ptr<void> permit);

  // Fails with no_space unless the log could still take a copy of the whole file.
  [[nodiscard]] Status append(const StagedBatch& batch);
  // The first call starts an fsync. Returns its result, or nothing while it runs.
  [[nodiscard]] std::optional<Status> sync();

  [[nodiscard]] const std::string& name() const { return name_; }

  [[nodiscard]] uint64_t size() const { return size_; }

 private:
  StagingArea& area_;
  std::shared_ptr<void> permit_;
  std::string name_;
  uint64_t size_ = 0;
  // These two are shared with the fsync job.
  std::shared_ptr<File> file_;
  std::shared_ptr<std::optional<Status>> synced_;
};

struct InstallationRecord {
  StagedBatch batch;
  uint64_t next = 0;  // the position of the next record
};

// With `removals_only`, a batch of writes is returned empty. The file is opened for each record,
// because hundreds of installations may be waiting. Errors: io, not_found, corrupt.
[[nodiscard]] Result<InstallationRecord> read_installation_record(Disk& disk,
                                                                  const std::string& path,
                                                                  uint64_t offset,
                                                                  bool removals_only);

}  // namespace quoris::data
