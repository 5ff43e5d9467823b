// CommitMarks: a memory-mapped file of positions that a cluster member knows to be committed.
//
// Like the end mark it is never fsynced, so after a power cut a mark may be missing, old, or ahead
// of its log. Each mark is three 64-bit numbers: a term or epoch, an index in it, and a checksum.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/disk.h"

namespace quoris::persistence {

inline constexpr std::string_view kRaftCommitName = "quoris.raft-commit";
inline constexpr std::string_view kPartitionCommitsName = "quoris.committed";

class CommitMarks {
 public:
  struct Mark {
    uint64_t epoch = 0;
    uint64_t index = 0;
  };

  // Creates the file if necessary. The marks of another cluster count as missing. After an error no
  // mark is kept.
  [[nodiscard]] Status open(Disk& disk, const std::string& path, size_t slots,
                            std::string_view cluster_id);

  // Returns zeros for a missing or torn mark.
  [[nodiscard]] Mark load(size_t slot) const;
  void store(size_t slot, Mark mark);

 private:
  [[nodiscard]] uint64_t checksum(Mark mark) const;

  std::unique_ptr<MappedWords> words_;
  size_t slots_ = 0;
  uint64_t seed_ = 0;
};

}  // namespace quoris::persistence
