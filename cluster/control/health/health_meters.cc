#include "cluster/control/health/health_meters.h"

#include <algorithm>
#include <vector>

namespace quoris::control {

namespace {

constexpr size_t kUnresponsiveProbes = 3;
constexpr size_t kStuckProbes = 4;
constexpr size_t kStalledProbes = kHealthWindow - 2;

// An idle event loop is late by a millisecond or two.
constexpr uint64_t kLaggingUs = 5'000;

// A node is lagging or busy if this many samples say so. That is less than the third of a window
// which makes a link slow, so the explanation arrives before the complaint.
constexpr size_t kLoadedSamples = kHealthWindow / 4;

}  // namespace

void LinkMeter::on_probe(uint64_t now_us) {
  ++idle_probes_;
  probes_.push_back({.sent_us = now_us});
  if (probes_.size() > kHealthWindow) probes_.pop_front();
}

void LinkMeter::on_echo(uint64_t sent_us, uint64_t now_us) {
  if (sent_us > now_us) return;
  on_progress();
  for (Probe& probe : probes_) {
    if (probe.sent_us <= sent_us && !probe.answered_us) probe.answered_us = now_us;
  }
}

void LinkMeter::on_transfer() {
  on_progress();
  std::optional<uint64_t> best_us;
  for (Probe& probe : probes_) {
    const uint64_t answered_us = probe.answered_us.value_or(probe.sent_us + best_us.value_or(0));
    probe.answered_us = answered_us;
    best_us = std::min(best_us.value_or(UINT64_MAX), answered_us - probe.sent_us);
  }
}

size_t LinkMeter::unanswered() const {
  return static_cast<size_t>(
      std::ranges::count_if(probes_, [](const Probe& probe) { return !probe.answered_us; }));
}

bool LinkMeter::is_stalled() const { return unanswered() >= kStalledProbes; }

LinkReport LinkMeter::report(NodeNumber peer, uint64_t now_us) const {
  if (idle_probes_ >= kStuckProbes) {
    return {.peer = peer, .round_trip_us = kStuckUs, .is_unresponsive = true};
  }
  if (probes_.empty() || is_stalled()) {
    return {.peer = peer, .round_trip_us = kUnreachableUs, .is_unresponsive = true};
  }
  std::vector<uint64_t> times;
  times.reserve(probes_.size());
  for (const Probe& probe : probes_) {
    times.push_back(probe.answered_us.value_or(now_us) - probe.sent_us);
  }
  std::ranges::sort(times);
  const uint64_t time_us = std::min<uint64_t>(times[times.size() * 2 / 3], kUnreachableUs);
  return {.peer = peer,
          .round_trip_us = static_cast<uint32_t>(time_us),
          .is_unresponsive = unanswered() >= std::min(kUnresponsiveProbes, probes_.size())};
}

void LoadMeter::add(const Sample& sample) {
  samples_.push_back(sample);
  if (samples_.size() > kHealthWindow) samples_.pop_front();
  in_command_ <<= 1;
  in_command_[0] = sample.is_in_command;
}

HealthReport LoadMeter::report() const {
  if (samples_.empty()) return {};
  const uint64_t span_us = std::max<uint64_t>(1, samples_.back().now_us - samples_.front().now_us);
  const uint64_t cpu_us = std::min(samples_.back().cpu_us - samples_.front().cpu_us, span_us);
  const auto late = std::ranges::count_if(
      samples_, [](const Sample& sample) { return sample.late_us >= kLaggingUs; });
  return {.cpu_permille = static_cast<uint16_t>(cpu_us * 1000 / span_us),
          .is_lagging = static_cast<size_t>(late) >= kLoadedSamples,
          .is_busy = in_command_.count() >= kLoadedSamples};
}

}  // namespace quoris::control
