// StagedSnapshot: a source's snapshot that is stored on disk and verified before any of it is
// loaded, so that a transfer that fails leaves the old data complete.
//
// Memory: the part of a value that is being verified, and the spill file's blocks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "persistence/spill_file.h"
#include "sites/replicaof/site_keys.h"
#include "types/loader/dump_reader.h"

namespace quoris::server {

class StagedSnapshot {
 public:
  // `bytes_max`: see loader::ByteInput. `trailer_size`: the bytes that follow the RDB file.
  // With an empty `directory`, the snapshot is only verified and searched for `sample`.
  StagedSnapshot(Disk& disk, std::string directory, uint64_t bytes_max, size_t trailer_size,
                 std::optional<KeySample> sample)
      : is_stored_(!directory.empty()),
        file_(disk, std::move(directory)),
        input_(bytes_max),
        sample_(std::move(sample)),
        trailer_size_(trailer_size) {}

  // Stores and verifies the next bytes. Errors are final, and explain why the link ends.
  [[nodiscard]] Status add(std::string_view bytes, bool is_last);

  // Gives the next block to `input`. REQUIRES: add() has stored the last bytes.
  [[nodiscard]] Status read_block(loader::ByteInput& input);

  [[nodiscard]] const std::optional<KeySample>& sample() const { return sample_; }

  [[nodiscard]] bool is_stored() const { return is_stored_; }

  [[nodiscard]] bool is_read() const { return read_ == file_.size(); }

 private:
  [[nodiscard]] Status verify(std::string_view bytes, bool is_last);

  bool is_stored_;
  persistence::SpillFile file_;
  loader::ByteInput input_;
  loader::DumpReader verifier_{input_, true};
  bool is_verified_ = false;
  std::optional<KeySample> sample_;
  size_t trailer_size_;
  uint64_t read_ = 0;
};

}  // namespace quoris::server
