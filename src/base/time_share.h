// TimeShare: the part of the thread's time that background work gets, however busy the clients are.
//
// Background work runs in slices from timers, and a timer fires at most once per turn. With slices
// of a fixed length, long turns would starve it. So a slice may go on beyond its usual length,
// until it has had a quarter of the time. That is CPU time, which other processes leave intact.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "base/env.h"

namespace quoris {

class TimeShare {
 public:
  // Clients wait for a whole slice. A lower limit reduces the share between the longest turns.
  static constexpr uint64_t kSliceMaxNs = 15'000'000;

  // Begins a slice of a task that has been waiting since Clock::thread_cpu_ns() was `due_ns`.
  TimeShare(Clock& clock, uint64_t due_ns) : clock_(clock), end_ns_(clock.thread_cpu_ns()) {
    if (end_ns_ > due_ns) end_ns_ += std::min((end_ns_ - due_ns) / 3, kSliceMaxNs);
  }

  // Returns true if more than `ns` are left. This is a system call, so callers first check the
  // usual length of their slice.
  [[nodiscard]] bool is_left(uint64_t ns = 0) const {
    return clock_.thread_cpu_ns() + ns < end_ns_;
  }

  // Calls `slice(share)` after the pause. On an idle node the share is empty.
  template <class Slice>
  static TimerId schedule(const Env& env, uint64_t pause_us, Slice slice) {
    const uint64_t due_ns = env.clock.thread_cpu_ns() + pause_us * 1000;
    return env.timers.schedule(pause_us, [&clock = env.clock, due_ns, slice = std::move(slice)] {
      slice(TimeShare(clock, due_ns));
    });
  }

 private:
  Clock& clock_;
  uint64_t end_ns_;
};

}  // namespace quoris
