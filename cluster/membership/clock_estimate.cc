#include "cluster/membership/clock_estimate.h"

#include <cstdlib>

#include "base/assert.h"

namespace quoris::membership {

namespace {

// Two clocks that are both 200 ppm off, in opposite directions.
constexpr uint64_t kDriftDivisor = 2500;

}  // namespace

void ClockEstimate::add(uint64_t sent_us, int64_t their_wall_us, Moment now,
                        const Options& options) {
  // A clock that no machine shows; sums with it would not fit.
  constexpr int64_t kWallMax = int64_t{1} << 60;
  if (their_wall_us > kWallMax || their_wall_us < -kWallMax) return;
  QUORIS_ASSERT(sent_us <= now.monotonic_us);
  const uint64_t rtt_us = now.monotonic_us - sent_us;
  const uint64_t middle_us = sent_us + rtt_us / 2;
  const Sample sample{.taken_us = middle_us,
                      .rtt_us = rtt_us,
                      .wall_at_zero = their_wall_us - static_cast<int64_t>(middle_us)};
  const auto is_void = [&sample](const Sample& old) { return contradicts(old, sample); };
  if (std::erase_if(samples_, is_void) > 0) jumped_us_ = sent_us;
  if (samples_.size() >= options.clock_samples) samples_.erase(samples_.begin());
  samples_.push_back(sample);
}

std::optional<ClockEstimate::Reading> ClockEstimate::read(Moment now,
                                                          const Options& options) const {
  const Sample* best = nullptr;
  for (const Sample& sample : samples_) {
    if (sample.taken_us + options.clock_sample_age_us < now.monotonic_us) continue;
    if (best == nullptr || sample.rtt_us <= best->rtt_us) best = &sample;
  }
  if (best == nullptr) return std::nullopt;
  const int64_t our_wall_at_zero = now.wall_us - static_cast<int64_t>(now.monotonic_us);
  return Reading{.offset_us = best->wall_at_zero - our_wall_at_zero,
                 .rtt_us = best->rtt_us,
                 .requested_us = samples_.back().taken_us - samples_.back().rtt_us / 2,
                 .jumped_us = jumped_us_};
}

bool ClockEstimate::contradicts(const Sample& a, const Sample& b) {
  const uint64_t apart_us = b.taken_us > a.taken_us ? b.taken_us - a.taken_us : 0;
  const uint64_t errors_us = (a.rtt_us + b.rtt_us) / 2 + apart_us / kDriftDivisor + 1;
  return static_cast<uint64_t>(std::abs(a.wall_at_zero - b.wall_at_zero)) > errors_us;
}

}  // namespace quoris::membership
