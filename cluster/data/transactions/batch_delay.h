// BatchDelay: lets the next batch wait briefly for the clients of the previous one.
//
// A client that waits for each reply sends its next request just after a commit. If the next batch
// began without it, the clients would split into two groups, and each request would wait for two
// batches. The delay ends when as many requests have arrived as were answered, and at the latest
// after half the duration of the commit. It applies only if half of the clients were that quick
// after the commit before, so independent or distant clients don't pay for it. Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace quoris::data {

class BatchDelay {
 public:
  // Called when a batch has logged its commit record.
  void on_decided(uint64_t now_us, size_t requests) {
    are_clients_quick_ = 2 * arrived_ >= answered_;
    decided_us_ = now_us;
    answered_ = requests;
    arrived_ = 0;
    until_us_ = 0;
  }

  // Called when that record is on a quorum, and the replies leave.
  void on_committed(uint64_t now_us) {
    until_us_ = now_us + std::min((now_us - decided_us_) / 2, kDelayMaxUs);
  }

  void on_request(uint64_t now_us) { arrived_ += now_us < until_us_ ? 1 : 0; }

  // Returns the earliest time for the next batch, which may have passed.
  [[nodiscard]] uint64_t until_us(size_t queued) const {
    return are_clients_quick_ && arrived_ < answered_ && queued < kQueuedMax ? until_us_ : 0;
  }

 private:
  // A commit that was held up by a failure says nothing about the next one.
  static constexpr uint64_t kDelayMaxUs = 10'000;
  // So many requests fill a batch.
  static constexpr size_t kQueuedMax = 256;

  uint64_t decided_us_ = 0;
  uint64_t until_us_ = 0;
  size_t answered_ = 0;
  size_t arrived_ = 0;  // between the commit and `until_us_`
  bool are_clients_quick_ = false;
};

}  // namespace quoris::data
