#include "server/stats/hot_keys.h"

#include <algorithm>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "base/units.h"

namespace quoris::server {

namespace {

// Notes between two ticks before the gap doubles: a burst behind a quiet time costs no more.
constexpr uint64_t kNotesOfBurst = HotKeys::kNotesPerSecond / 4;

// Right behind the start rates are told as if so much time had passed.
constexpr uint64_t kShortestMs = 1'000;

}  // namespace

std::vector<KeyUse> most_used(std::vector<KeyUse> uses, size_t count) {
  std::map<std::string, KeyUse> sums;
  for (KeyUse& use : uses) {
    KeyUse& sum = sums[use.key];
    sum.reads += use.reads;
    sum.writes += use.writes;
    sum.key = std::move(use.key);
  }
  uses.clear();
  for (auto& [key, sum] : sums) uses.push_back(std::move(sum));
  std::ranges::stable_sort(uses, std::greater<>(), &KeyUse::total);
  uses.resize(std::min(uses.size(), count));
  return uses;
}

void HotKeys::draw() {
  weight_ = drawn_;
  draw_next();
}

void HotKeys::draw_next() {
  drawn_ = gap_;
  left_ = 1 + next_xoshiro(random_) % (2 * gap_ - 1);
}

void HotKeys::note(std::string_view key, bool is_write, uint64_t now_ms) {
  const uint64_t number = now_ms / kSpanMs;
  Span& span = spans_[number % kSpans];
  if (span.number != number) {
    span.number = number;
    span.keys.clear();
  }
  span.keys.add(key, weight_, is_write);
  noted_ += weight_;
  if (++notes_ % kNotesOfBurst == 0) gap_ *= 2;
}

void HotKeys::tick(uint64_t now_ms) {
  if (began_ms_ == 0) began_ms_ = now_ms;
  const uint64_t took_ms = now_ms - std::exchange(ticked_ms_, now_ms);
  const uint64_t per_second = noted_ * kMsPerSecond / std::max<uint64_t>(took_ms, 1);
  notes_ = 0;
  noted_ = 0;
  const uint64_t gap = 1 + per_second / kNotesPerSecond;
  if (std::exchange(gap_, gap) != gap) draw_next();
}

std::vector<KeyUse> HotKeys::hottest(uint64_t now_ms, size_t count) const {
  const uint64_t newest = now_ms / kSpanMs;
  const uint64_t oldest = newest - std::min<uint64_t>(newest, kSpans - 1);
  std::vector<KeyUse> uses;
  for (const Span& span : spans_) {
    if (span.number < oldest) continue;
    uses.insert(uses.end(), span.keys.uses().begin(), span.keys.uses().end());
  }
  std::vector<KeyUse> hottest = most_used(std::move(uses), count);
  const uint64_t of_ms = std::max(now_ms - std::max(began_ms_, oldest * kSpanMs), kShortestMs);
  for (KeyUse& use : hottest) {
    use.reads = use.reads * kMsPerMinute / of_ms;
    use.writes = use.writes * kMsPerMinute / of_ms;
  }
  return hottest;
}

}  // namespace quoris::server
