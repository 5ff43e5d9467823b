// CopySpace: limits how much of the disk the temporary files of one full copy take.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/disk.h"
#include "persistence/spill_file.h"

namespace quoris::server {

class Runtime;
class Storage;

// Returns the directory for those files.
[[nodiscard]] std::string copy_directory(Runtime& runtime, Storage& storage);

// The log and the node's own snapshots need the disk more, so a copy leaves as much as it takes.
class CopySpace {
 public:
  CopySpace(Disk& disk, std::string directory) : disk_(disk), directory_(std::move(directory)) {}

  // `file` is one of the copy's files.
  [[nodiscard]] Status append(persistence::SpillFile& file, std::string_view bytes);

 private:
  Disk& disk_;
  std::string directory_;
  uint64_t taken_bytes_ = 0;
  uint64_t unchecked_bytes_ = 0;  // written since the free space was last checked
};

}  // namespace quoris::server
