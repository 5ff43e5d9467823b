// RepeatableClock: what TIME returns at the sequencer.
//
// A script may name keys after TIME, so a rerun must get the same values. It may also wait for time
// to pass. So the clock counts one microsecond per call, which keeps timestamps unique, and steps
// forward when it lags behind the real time. A rerun takes the same steps at the same calls. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

namespace quoris::server {

class RepeatableClock {
 public:
  explicit RepeatableClock(int64_t start_us = 0) : start_us_(start_us), next_us_(start_us) {}

  // Makes read() repeat the values that it has returned so far.
  void rewind();
  [[nodiscard]] int64_t read(int64_t real_us);

 private:
  struct Step {
    uint64_t call = 0;
    int64_t to_us = 0;
  };

  int64_t start_us_;
  int64_t next_us_;
  std::vector<Step> steps_;
  size_t next_step_ = 0;
  uint64_t calls_ = 0;           // since the last rewind()
  uint64_t recorded_calls_ = 0;  // the calls that `steps_` describes
};

}  // namespace quoris::server
