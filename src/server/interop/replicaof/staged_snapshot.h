// StagedSnapshot: a source's snapshot that is stored on disk and verified before any of it is
// loaded, so that a transfer that fails leaves the old data complete.
//
// Memory: the key that is being verified, and the spill file's blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "persistence/spill_file.h"
#include "rdb/file_stream.h"

namespace quoris::server {

class StagedSnapshot {
 public:
  // `key_max`: see rdb::FileStream. `trailer_size`: the bytes that follow the RDB file.
  StagedSnapshot(Disk& disk, std::string directory, uint64_t key_max, size_t trailer_size)
      : file_(disk, std::move(directory)), verifier_(key_max), trailer_size_(trailer_size) {}

  // Stores and verifies the next bytes. Errors are final, and explain why the link ends.
  [[nodiscard]] Status add(std::string_view bytes, bool is_last);

  // Gives the next block to `loader`. REQUIRES: add() has accepted the last bytes.
  [[nodiscard]] Status read_block(rdb::FileStream& loader);

  [[nodiscard]] bool is_read() const { return read_ == file_.size(); }

 private:
  [[nodiscard]] Status verify(std::string_view bytes, bool is_last);

  persistence::SpillFile file_;
  std::optional<rdb::FileStream> verifier_;  // until the end of the RDB file
  size_t trailer_size_;
  size_t trailer_seen_ = 0;
  uint64_t read_ = 0;
};

}  // namespace quoris::server
