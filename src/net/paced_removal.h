// PacedRemoval: removes a large file without stalling the log's fsyncs.
//
// A file system frees all blocks of a file in one go, and may discard them on the device. Other
// fsyncs wait meanwhile, for about half a second per gigabyte on a virtual disk. So while the log
// is in use, a file is unlinked first, and then truncated in steps with pauses between them.
//
// Invariants: a file that has another name, or is open anywhere, is never truncated, so a copy in
// progress stays whole. One removal is paced at a time; concurrent ones run at full speed, so that
// removals keep up with any writer and leave the pool's other threads free.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <mutex>
#include <string>

#include "base/result.h"

namespace quoris::net {

class PacedRemoval {
 public:
  // Larger steps delay an fsync for longer. A cut within a huge page would zero the rest of that
  // page, which a finished sendfile() may still refer to.
  static constexpr int64_t kStepBytes = int64_t{2} << 20;

  // Makes removals paced for the next second.
  void note_log_job();

  // Returns true if the file's volume has ample space, and shows who has the file open.
  [[nodiscard]] static bool suits_volume_of(const std::string& path);

  // Blocks until the space is free. A missing file is no error.
  [[nodiscard]] Status remove(const std::string& path);

 private:
  [[nodiscard]] bool is_log_in_use() const;
  void truncate_in_steps(int descriptor, int64_t size) const;

  std::atomic<uint64_t> log_in_use_until_ns_ = 0;
  std::mutex pacing_;
};

}  // namespace quoris::net
