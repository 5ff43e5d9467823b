#include "server/exec/repeatable_clock.h"

#include "base/planted.h"

namespace quoris::server {

namespace {

// The clock steps forward at this lag. A smaller one is more precise, and records more steps.
constexpr int64_t kClockLagMaxUs = 1'000;

// Bounds the memory of a script that reads the clock for more than a minute.
constexpr size_t kClockStepsMax = 65'536;

}  // namespace

void RepeatableClock::rewind() {
  next_us_ = start_us_;
  next_step_ = 0;
  calls_ = 0;
  if (QUORIS_PLANTED("overload: a rerun gets another TIME")) *this = RepeatableClock(start_us_);
}

int64_t RepeatableClock::read(int64_t real_us) {
  const uint64_t call = calls_++;
  if (call < recorded_calls_) {
    if (next_step_ < steps_.size() && steps_[next_step_].call == call) {
      next_us_ = steps_[next_step_++].to_us;
    }
    return next_us_++;
  }
  const bool lags = real_us >= next_us_ + kClockLagMaxUs;
  if (lags) next_us_ = real_us;
  if (steps_.size() < kClockStepsMax) {
    recorded_calls_ = calls_;
    if (lags) steps_.push_back({.call = call, .to_us = real_us});
  }
  return next_us_++;
}

}  // namespace quoris::server
