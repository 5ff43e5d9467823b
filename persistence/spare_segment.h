// SpareSegment: the file that will become the log's next segment.
//
// It may be *prewritten*: filled with zeros and fsynced. An fsync of frames that overwrite these
// needs no update of the inode or of the file system's journal. The zeros are written in small
// steps, each of them fsynced, so that none delays the log's own fsyncs for long.
//
// Limits: one file, and one job at a time.
#pragma once

#include <memory>
#include <string>
#include <utility>

#include "base/weak_self.h"
#include "persistence/log_tasks.h"

namespace quoris::persistence {

class SpareSegment {
 public:
  SpareSegment(Disk& disk, std::string path) : disk_(disk), path_(std::move(path)) {}

  // Creates the file with `bytes` zeros. REQUIRES: neither is_busy() nor is_ready().
  void prepare(uint64_t bytes);

  // Makes the file ready after the step that is in flight.
  void cut_short() { wanted_ = 0; }

  // Removes the file, after any step that is in flight. May block.
  void discard();

  // Gives the open file to the segment, which has to rename it. REQUIRES: is_ready().
  void hand_over(Segment& segment);

  // Returns true, once, if the last attempt has failed.
  [[nodiscard]] bool take_failure() { return std::exchange(has_failed_, false); }

  [[nodiscard]] bool is_busy() const {
    return state_ == State::filling || state_ == State::unwanted;
  }

  [[nodiscard]] bool is_ready() const { return state_ == State::ready; }

  [[nodiscard]] bool is_prewritten() const { return bytes_ > 0 || wanted_ > 0; }

  // Returns the number of zeros that are written.
  [[nodiscard]] uint64_t bytes() const { return bytes_; }

  [[nodiscard]] const std::string& path() const { return path_; }

 private:
  enum class State : uint8_t { absent, filling, unwanted, ready };

  void start_step();
  void end_step(uint64_t bytes, const Status& status);
  void reset();

  Disk& disk_;
  std::string path_;
  State state_ = State::absent;
  std::shared_ptr<SegmentFiles> files_;  // shared with the job, which may outlive this
  uint64_t bytes_ = 0;
  uint64_t wanted_ = 0;
  bool has_failed_ = false;
  WeakSelf<SpareSegment> self_{*this};
};

}  // namespace quoris::persistence
