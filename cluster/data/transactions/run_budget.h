// RunBudget: what one node may spend on the delegated commands of one batch, in all its partitions.
// Pure.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "cluster/member/contract/timing.h"
#include "cluster/member/contract/transactions.h"

namespace quoris::data {

// Returns the output after which a run starts no further request. Its prepare records would
// otherwise overflow the replicas' queues at each attempt.
[[nodiscard]] inline size_t run_bytes_max(size_t replication_buffer_limit) {
  return std::min(size_t{4} << 20, replication_buffer_limit / 4);
}

// Returns the output beyond which a command of one slot runs as an ordinary request.
[[nodiscard]] inline size_t command_bytes_max(size_t replication_buffer_limit) {
  return run_bytes_max(replication_buffer_limit) / 4;
}

class RunBudget {
 public:
  static constexpr uint32_t kFullLoad = 100;

  // A slower command counts as this slow, so that it doesn't use up the budget alone.
  [[nodiscard]] static uint64_t slow_us() { return member::timing().step_timeout_us / 4; }

  // Returns false if a later batch has begun, so this one has ended.
  [[nodiscard]] bool enter(member::BatchId batch) {
    if (batch > batch_) {
      batch_ = batch;
      bytes_ = us_ = 0;
    }
    return batch == batch_;
  }

  void spend(size_t bytes, uint64_t us) {
    bytes_ += bytes;
    us_ += std::min(us, slow_us());
  }

  // Returns the used share in percent. No command starts at kFullLoad or above.
  [[nodiscard]] uint32_t load(size_t bytes_max) const {
    return static_cast<uint32_t>(
        std::max<uint64_t>(kFullLoad * bytes_ / bytes_max, kFullLoad * us_ / (2 * slow_us())));
  }

 private:
  member::BatchId batch_{0};
  uint64_t bytes_ = 0;
  uint64_t us_ = 0;
};

}  // namespace quoris::data
