// TurnMeter: the CPU time of each turn, with at most one reading of the CPU clock per millisecond.
//
// That clock is a system call, and a lone write takes three or four turns. A turn that ends between
// two readings is charged the mean of the turns before. The next reading settles the difference. So
// the total does not drift, and the time of each turn is right to within a millisecond.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/env.h"
#include "base/units.h"

namespace quoris::server {

class TurnMeter {
 public:
  explicit TurnMeter(Clock& clock) : clock_(clock) {}

  // Begins the first turn. Returns the thread's CPU time.
  uint64_t start() {
    read_at_ns_ = ended_at_ns_ = clock_.monotonic_ns();
    return charged_ns_ = read_ns_ = clock_.thread_cpu_ns();
  }

  // Returns the CPU time since the last turn ended.
  [[nodiscard]] uint64_t end_turn() {
    const uint64_t now_ns = clock_.monotonic_ns();
    uint64_t took_ns = std::min(mean_ns_, now_ns - std::exchange(ended_at_ns_, now_ns));
    ++turns_;
    if (now_ns - read_at_ns_ >= kNsPerMs) {
      const uint64_t cpu_ns = clock_.thread_cpu_ns();
      mean_ns_ = (cpu_ns - std::exchange(read_ns_, cpu_ns)) / std::exchange(turns_, 0);
      read_at_ns_ = now_ns;
      took_ns = cpu_ns - std::min(cpu_ns, charged_ns_);
    }
    charged_ns_ += took_ns;
    return took_ns;
  }

 private:
  Clock& clock_;
  // --- monotonic time
  uint64_t read_at_ns_ = 0;
  uint64_t ended_at_ns_ = 0;
  // --- CPU time
  uint64_t read_ns_ = 0;
  uint64_t charged_ns_ = 0;  // the turns so far account for the time up to here
  uint64_t mean_ns_ = 0;
  uint64_t turns_ = 0;  // since the last reading
};

}  // namespace quoris::server
