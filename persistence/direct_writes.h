// DirectWrites: when the log writes by Disk::submit_direct(), and which blocks.
//
// A direct write saves the hops to a thread and back, which take longer than a fast disk does. It
// is used while the disk is fast and the writes complete promptly. Otherwise, and for a while after
// a refusal, the log's threads write and fsync.
//
// A direct write covers whole blocks. So it repeats the frames in its first block, and ends in
// zeros. A power cut may tear it, but each sector then still holds the same earlier frames.
// Pure.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "persistence/log_tasks.h"

namespace quoris::persistence {

class DirectWrites {
 public:
  // Longer writes take so long to copy and to transfer that a thread's hops don't matter.
  static constexpr uint64_t kBytesMax = uint64_t{256} << 10;

  struct Blocks {
    uint64_t offset = 0;
    std::span<const std::string_view> pieces = {};  // valid until the next call
  };

  [[nodiscard]] bool is_advisable(uint64_t now_ns) const;

  // An fsync or a direct write has succeeded.
  void note_sync(uint64_t duration_us, bool was_direct, uint64_t now_ns);

  // Leaves the next second to the threads.
  void pause(uint64_t now_ns);

  // Returns no pieces if the blocks exceed the prewritten space, or the first one is not known.
  [[nodiscard]] Blocks blocks_of(const WriteTask& write);

  // Keeps the last block of a write that has begun, whether direct or not.
  void note_write(const WriteTask& write);

 private:
  [[nodiscard]] bool knows_first_block(const WriteTask& write) const;

  // Each has a bit per sample, and the newest is the lowest.
  uint16_t were_quick_ = 0;  // of all syncs
  uint8_t were_late_ = 0;    // of direct writes
  uint64_t paused_until_ns_ = 0;

  // The last written bytes of the segment with this sequence, back to a block's start if known.
  std::string tail_;
  uint64_t tail_sequence_ = 0;
  LogPosition tail_end_{0};
  std::vector<std::string_view> pieces_;
};

}  // namespace quoris::persistence
