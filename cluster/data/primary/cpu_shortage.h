// CpuShortage: tells whether the reactor shares its core, from the time that it waits for one.
//
// CommitDelay relieves the shortage that it answers. So it pauses once a second, and the wait is
// measured only then. Pure.
#pragma once

#include <cstdint>

#include "base/units.h"

namespace quoris::data {

class CpuShortage {
 public:
  // Returns true if the caller should call note().
  [[nodiscard]] bool is_due(uint64_t now_us) const { return now_us >= due_us_; }

  // `waited_ns` is Clock::thread_wait_ns().
  void note(uint64_t now_us, uint64_t waited_ns) {
    if (is_measuring_) {
      const bool is_known = waited_ns_ != 0 && waited_ns > waited_ns_;
      is_short_ = is_known && (waited_ns - waited_ns_) / kNsPerUs > (now_us - noted_us_) / kShare;
    }
    is_measuring_ = !is_measuring_ || !is_short_;
    noted_us_ = now_us;
    waited_ns_ = waited_ns;
    due_us_ = now_us + (is_measuring_ ? kMeasurementUs : kUsPerSecond);
  }

  [[nodiscard]] bool is_short() const { return is_short_; }

  [[nodiscard]] bool is_measuring() const { return is_measuring_; }

 private:
  // CPU is short if the reactor waits for more than one part in so many of the time.
  static constexpr uint64_t kShare = 5;
  // A shorter measurement is noisier. A longer one gives up more of the gain.
  static constexpr uint64_t kMeasurementUs = 25'000;

  uint64_t due_us_ = 0;
  uint64_t noted_us_ = 0;
  uint64_t waited_ns_ = 0;
  bool is_measuring_ = true;
  bool is_short_ = false;
};

}  // namespace quoris::data
