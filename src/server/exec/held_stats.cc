#include "server/exec/held_stats.h"

#include <algorithm>
#include <utility>

#include "server/exec/command_reporter.h"

namespace quoris::server {

namespace {

constexpr size_t kHeldStatsBytesMax = size_t{32} << 20;

// The lists keep this much capacity between runs.
constexpr size_t kHeldStatsBytesKept = size_t{64} << 10;

}  // namespace

void HeldStats::add(const CountedCall& call) {
  calls_.push_back(call);
  enforce_limit(sizeof(call));
}

void HeldStats::add(std::function<void()> effect, size_t bytes) {
  constexpr size_t kEffectBytes = 128;  // the function object and its allocation
  effects_.push_back(std::move(effect));
  enforce_limit(kEffectBytes + bytes);
}

void HeldStats::enforce_limit(size_t added_bytes) {
  bytes_ += added_bytes;
  if (bytes_ > kHeldStatsBytesMax) release();
}

void HeldStats::drop_after(const Mark& mark) {
  calls_.resize(std::max(mark.calls, released_.calls) - released_.calls);
  effects_.resize(std::max(mark.effects, released_.effects) - released_.effects);
}

void HeldStats::drop_all() {
  calls_.clear();
  effects_.clear();
  if (std::exchange(bytes_, 0) <= kHeldStatsBytesKept) return;
  calls_.shrink_to_fit();
  effects_.shrink_to_fit();
}

void HeldStats::release() {
  for (const CountedCall& call : calls_) {
    count_call(runtime_, call);
    if (!call.is_unfinished) record_latency(runtime_, call.command, call.nanoseconds);
  }
  for (const std::function<void()>& effect : effects_) effect();
  released_ = mark();
  drop_all();
}

}  // namespace quoris::server
