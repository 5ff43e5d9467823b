// SpillFile: an append-only temporary file, for bytes that must be kept but don't fit in memory.
//
// The file lies in the data directory. It is created with the first full block, is never fsynced,
// and is removed with this object, or after a crash by the next start. Like the log's writes, calls
// go to the page cache on the caller's thread, so the caller bounds the bytes per turn.
// Memory: two blocks, and a checksum per block.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/disk.h"

namespace quoris::persistence {

inline constexpr std::string_view kSpillPrefix = "spill-";

class SpillFile {
 public:
  static constexpr size_t kBlockBytes = size_t{64} << 10;
  // This much of the disk stays free for the log, so that spilling doesn't make writes fail.
  static constexpr uint64_t kDiskReserveBytes = uint64_t{16} << 20;

  // REQUIRES: `disk` outlives this and its own jobs.
  SpillFile(Disk& disk, std::string directory, size_t block_bytes = kBlockBytes);
  SpillFile(const SpillFile&) = delete;
  SpillFile& operator=(const SpillFile&) = delete;
  ~SpillFile();

  // After an error (no_space, io) a part of `bytes` may have been added, and all later appends
  // fail. Earlier bytes stay readable.
  [[nodiscard]] Status append(std::string_view bytes);

  // Appends `count` bytes from `offset` to `out`. Errors: io, corrupt.
  // REQUIRES: offset + count <= size().
  [[nodiscard]] Status read(uint64_t offset, size_t count, std::string& out);

  [[nodiscard]] uint64_t size() const { return checksums_.size() * block_bytes_ + tail_.size(); }

  [[nodiscard]] size_t memory() const;

 private:
  [[nodiscard]] Status create();
  [[nodiscard]] Status write_tail();
  [[nodiscard]] Result<std::string_view> block(size_t index);

  Disk& disk_;
  std::string directory_;
  size_t block_bytes_;
  std::string path_;
  std::shared_ptr<File> file_;  // shared with the job that removes it
  std::vector<uint64_t> checksums_;
  std::string tail_;
  std::string cached_;
  size_t cached_index_ = SIZE_MAX;
  Status status_ = ok();
};

}  // namespace quoris::persistence
