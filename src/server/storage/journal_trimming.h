// JournalTrimming: decides how much of the journal stays in memory. Pure.
//
// The journal keeps its last `backlog` bytes. It also keeps what an active reader has yet to read,
// up to `lag` more bytes. A write of more than half that allowance doesn't count against it, up to
// three times the largest such write. Otherwise each large value would cause a full copy.
// Writers wait for the fastest disk backlog, so that it has each byte before memory drops it.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <utility>

namespace quoris::server {

class JournalTrimming {
 public:
  struct Limits {
    uint64_t backlog = 0;
    uint64_t lag = 0;
  };

  void note_read(uint64_t offset) { lowest_read_ = std::min(lowest_read_, offset); }

  // A disk backlog, or the merge that feeds it, is given up after this long without progress.
  static constexpr uint64_t kPatienceUs = 2'000'000;

  // Notes that a disk backlog has stored the bytes before `offset`. The journal ends at `end`.
  void note_stored(uint64_t offset, uint64_t end, uint64_t now_us) {
    const bool is_stuck = offset == stored_ && offset < end && has_disks();
    if (offset < stored_ || is_stuck) return;
    // A backlog that returns from far behind catches up at twice the writers' speed.
    allowed_end_ = is_storing(now_us) ? allowed_end_ + (offset - stored_) / 2 : end;
    stored_ = offset;
    storing_until_us_ = now_us + kPatienceUs;
  }

  [[nodiscard]] bool has_disks() const { return storing_until_us_ != 0; }

  // Returns true if a burst could trim bytes that no disk has yet.
  [[nodiscard]] bool is_ahead_of_disks(uint64_t end, const Limits& limits) const {
    return end > allowed_end_ && end - stored_ > limits.backlog / 4 + limits.lag / 4 + largest_;
  }

  // Returns false if no disk backlog has made progress lately.
  [[nodiscard]] bool is_storing(uint64_t now_us) const { return now_us < storing_until_us_; }

  // Called after `bytes` were appended, which end at `end`.
  void note_append(uint64_t bytes, uint64_t end, const Limits& limits) {
    if (bytes <= limits.lag / 2) return;
    largest_ = std::max(largest_, bytes);
    large_bytes_ = std::min(large_bytes_ + bytes, 3 * largest_);
    large_end_ = end;
  }

  // Called once a second. A reader stops being active after kWindowSeconds, or up to twice that.
  void age() {
    if (++seconds_ % kWindowSeconds == 0) earlier_read_ = std::exchange(lowest_read_, kNoRead);
  }

  // Returns the offset before which bytes may be dropped.
  [[nodiscard]] uint64_t keep_from(uint64_t end, const Limits& limits) {
    const uint64_t read = std::min(lowest_read_, earlier_read_);
    const uint64_t usual = end - std::min(end, limits.backlog);
    const uint64_t lowest = usual - std::min(usual, limits.lag + large_bytes_);
    const uint64_t from = std::clamp(read, lowest, usual);
    if (from >= large_end_) largest_ = large_bytes_ = 0;
    return from;
  }

 private:
  static constexpr uint64_t kWindowSeconds = 3;
  static constexpr uint64_t kNoRead = std::numeric_limits<uint64_t>::max();

  uint64_t lowest_read_ = kNoRead;
  uint64_t earlier_read_ = 0;  // a new owner has not heard from the readers yet
  uint64_t seconds_ = 0;
  uint64_t stored_ = 0;
  uint64_t storing_until_us_ = 0;
  uint64_t allowed_end_ = 0;  // writers don't wait before this offset
  uint64_t largest_ = 0;
  uint64_t large_bytes_ = 0;
  uint64_t large_end_ = 0;
};

}  // namespace quoris::server
