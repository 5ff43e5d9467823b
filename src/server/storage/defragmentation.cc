#include "server/storage/defragmentation.h"

#include <algorithm>

#include "server/runtime/runtime.h"
#include "server/storage/storage.h"

namespace quoris::server {

namespace {

constexpr uint64_t kSliceNs = 1'000'000;
// Allocations between two looks at the clock: some tens of microseconds.
constexpr size_t kStep = 100;
constexpr uint64_t kPercent = 100;
// A pass that moved less than one in so many has done what can be done.
constexpr uint64_t kWorthOneIn = 100;
constexpr int64_t kRestUs = 60'000'000;
// A rest is over at once when the waste has grown by one in so many.
constexpr uint64_t kGrownOneIn = 4;

}  // namespace

uint64_t Defragmentation::waste_worth_it(const AllocatorStats& stats) const {
  const SettingValues& values = runtime_.values();
  const uint64_t waste = stats.fragmentation();
  const bool is_worth_it = waste > values.active_defrag_ignore_bytes &&
                           waste > stats.allocated / kPercent *
                                       static_cast<uint64_t>(values.active_defrag_threshold_lower);
  return is_worth_it ? waste : 0;
}

void Defragmentation::begin_if_due(const AllocatorStats& stats) {
  if (running_ || !runtime_.values().activedefrag || runtime_.host().relocator() == nullptr) return;
  const uint64_t waste = waste_worth_it(stats);
  if (waste == 0) return;
  const bool rests = runtime_.now_us() < rests_until_us_;
  if (rests && waste <= hopeless_ + hopeless_ / kGrownOneIn) return;
  running_ = true;
  spent_before_ns_ = spent_ns_;
  begin_pass(waste);
  runtime_.log().write(LogLevel::verbose, "active defragmentation started");
  schedule(0);
}

void Defragmentation::slice(const TimeShare& share) {
  if (!runtime_.values().activedefrag) {
    running_ = false;
    return;
  }
  Relocator& relocator = *runtime_.host().relocator();
  Clock& clock = runtime_.env().clock;
  const uint64_t started = clock.monotonic_ns();
  bool pass_ended = false;
  uint64_t took = 0;
  while (!pass_ended && (took < kSliceNs || share.is_left())) {
    pass_ended = defragmenter_.step(storage_.store(), relocator, kStep);
    took = clock.monotonic_ns() - started;
  }
  spent_ns_ += took;
  if (pass_ended) end_of_pass();
  if (running_) schedule(took);
}

void Defragmentation::begin_pass(uint64_t waste) {
  moved_before_ = moved();
  left_before_ = left();
  waste_before_ = waste;
}

void Defragmentation::end_of_pass() {
  const uint64_t moved_now = moved() - moved_before_;
  const uint64_t seen = moved_now + left() - left_before_;
  const uint64_t waste = waste_worth_it(runtime_.host().allocator_stats());
  // What was deleted behind the pass is waste that it has not seen.
  hopeless_ = std::min(waste, waste_before_);
  begin_pass(waste);
  if (waste != 0 && moved_now > seen / kWorthOneIn) return;
  running_ = false;
  rests_until_us_ = runtime_.now_us() + kRestUs;
  runtime_.log().write(LogLevel::verbose, "active defragmentation finished");
}

// So that slices take their share of the time.
void Defragmentation::schedule(uint64_t worked_ns) {
  const auto share = static_cast<uint64_t>(runtime_.values().active_defrag_cycle_max);
  const uint64_t pause_us = worked_ns / 1000 * (kPercent - share) / share;
  TimeShare::schedule(runtime_.env(), pause_us, [this](const TimeShare& next) { slice(next); });
}

}  // namespace quoris::server
