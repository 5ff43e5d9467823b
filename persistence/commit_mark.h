// CommitMark: a memory-mapped file with the last Raft entry that a member knows to be committed.
//
// Like the end mark it is never fsynced, so after a power cut the mark may be missing, old, or
// ahead of its log. The file holds three 64-bit numbers: a term, an index, and a checksum.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "base/disk.h"

namespace quoris::persistence {

inline constexpr std::string_view kRaftCommitName = "quoris.raft-commit";

class CommitMark {
 public:
  struct Entry {
    uint64_t term = 0;
    uint64_t index = 0;
  };

  // Creates the file if necessary. The mark of another cluster counts as missing. After an error no
  // mark is kept.
  [[nodiscard]] Status open(Disk& disk, const std::string& path, std::string_view cluster_id);

  // Returns zeros for a missing or torn mark.
  [[nodiscard]] Entry load() const;
  void store(Entry entry);

 private:
  [[nodiscard]] uint64_t checksum(Entry entry) const;

  std::unique_ptr<MappedWords> words_;
  uint64_t seed_ = 0;
};

}  // namespace quoris::persistence
