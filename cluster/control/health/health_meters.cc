#include "cluster/control/health/health_meters.h"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "base/planted.h"

namespace quoris::control {

namespace {

constexpr size_t kUnresponsiveProbes = 3;
constexpr size_t kStuckProbes = 4;
constexpr size_t kStalledProbes = kHealthWindow - 2;

// A probe makes up to this many round trips, while they have taken less than this time. With more,
// nodes that lose under 1% of their packets would be degraded.
constexpr size_t kProbeTripsMax = 8;
constexpr uint64_t kProbeSeriesUs = 20'000;

// Linux sends a lost packet again after 200 ms, plus the round trip and a timer tick.
bool is_retransmission(uint64_t round_trip_us) {
  return round_trip_us >= 200'000 && round_trip_us < 230'000;
}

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
  bool follows_fast_probe = false;
  for (Probe& probe : probes_) {
    if (probe.sent_us <= sent_us && !probe.answered_us) {
      probe.answered_us = now_us;
      if (follows_fast_probe && is_retransmission(now_us - probe.sent_us)) has_loss_ = true;
    }
    follows_fast_probe = probe.answered_us.value_or(now_us) - probe.sent_us < kProbeSeriesUs;
  }
  follow(own_series_, sent_us, now_us);
}

void LinkMeter::follow(Series& series, uint64_t sent_us, uint64_t now_us) {
  if (series.sent_us != sent_us) series = {.sent_us = sent_us};
  const uint64_t round_trip_us = now_us - std::exchange(series.arrived_us, now_us);
  if (++series.arrivals == 1) return;
  if (is_retransmission(round_trip_us)) has_loss_ = true;
  for (Probe& probe : probes_ | std::views::reverse) {
    if (!probe.answered_us) continue;
    probe.answered_us = std::max(*probe.answered_us, probe.sent_us + round_trip_us);
    return;
  }
}

bool LinkMeter::may_repeat() const {
  return own_series_.arrivals < kProbeTripsMax &&
         own_series_.arrived_us < own_series_.sent_us + kProbeSeriesUs &&
         !QUORIS_PLANTED("health: probes are not repeated on a lossy link");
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

void FsyncMeter::add(uint64_t fsync_us) {
  steady_us_ = std::min(fsync_us, last_us_.value_or(fsync_us));
  last_us_ = fsync_us;
}

// The time of a snapshot or a new log depends on its size, so those are left out.
void FsyncMeter::begin_raft_write(const raft::Persist& write, uint64_t now_us) {
  if (write.snapshot != nullptr || write.base) return;
  write_began_us_ = now_us;
  write_fsyncs_ = (write.hard_state ? 2U : 0U) + (write.entries.empty() ? 0U : 1U);
}

void FsyncMeter::end_raft_write(uint64_t now_us) {
  if (const uint64_t fsyncs = std::exchange(write_fsyncs_, 0); fsyncs > 0) {
    add((now_us - write_began_us_) / fsyncs);
  }
}

}  // namespace quoris::control
