#include "monitoring/recorder.h"

#include <algorithm>
#include <cmath>
#include <limits>
#include <string_view>
#include <utility>

#include "base/json_writer.h"
#include "base/units.h"
#include "cluster/member/member.h"
#include "monitoring/parts.h"
#include "routing/shared_data.h"
#include "sites/followers/followers.h"
#include "sites/replicaof/replicaof.h"
#include "view/node_figures.h"

namespace quoris::server {
namespace {

constexpr float kUnknownSample = std::numeric_limits<float>::quiet_NaN();

// A counter that has shrunk was reset by CONFIG RESETSTAT.
uint64_t counter_growth(uint64_t before, uint64_t now) {
  return now >= before ? now - before : now;
}

float sampled_ratio(uint64_t dividend, uint64_t divisor) {
  return static_cast<float>(dividend) / static_cast<float>(divisor);
}

// A cluster counts these on the client's node, and `commands_processed` where a command runs.
uint64_t client_reads_and_writes(const LevelCounts& counts) {
  uint64_t sum = 0;
  for (const auto* const levels : {&counts.reads, &counts.writes}) {
    for (const LevelCounts::Ends& ends : *levels)
      sum += ends.answered + ends.refused + ends.uncertain;
  }
  return sum;
}

FollowingView following_view(MonitoringParts& node) {
  FollowingView view{.self = shown_name(node),
                     .full_syncs_served = node.followers->stats().full_syncs};
  for (const FollowerStatus& follower : node.followers->list()) {
    view.followers.insert(follower.label());
  }
  if (!node.replicaof.is_active()) return view;
  view.source = format_host_port(node.replicaof.source_address());
  if (node.replicaof.keeps_link()) view.full_syncs_received = node.replicaof.status().full_syncs;
  return view;
}

}  // namespace

Recorder::Recorder(MonitoringParts& node) : node_(node), samples_(kSamplesMax) {}

void Recorder::tick(uint64_t now_ns) {
  now_ns_ = now_ns;
  if (!totals_) {
    totals_ = read_totals();
    add_own_event(EventKind::started);
  }
  const uint64_t interval_ns = now_ns - totals_->at_ns;
  const bool is_second_over = now_ns >= next_second_ns_;
  const member::Member* const cluster = node_.runtime.cluster();
  if (cluster != nullptr && cluster->is_member() &&
      (is_second_over || cluster->map().version != cluster_events_.map_version())) {
    observe_cluster();
  }
  if (is_second_over) {
    next_second_ns_ = now_ns + tick_delay_us(node_.runtime.env(), kUsPerSecond) * kNsPerUs;
    if (node_.shared_data != nullptr) observe_replication();
    cluster_events_.observe_following(following_view(node_), node_.runtime.now_ms(), log_);
    const persistence::AppendLog* const log = node_.storage.durability().log();
    const bool has_failed = log != nullptr && log->has_failed();
    if (std::exchange(has_log_failed_, has_failed) != has_failed && log != nullptr) {
      add_own_event(has_failed ? EventKind::log_failed : EventKind::log_recovered);
    }
  }
  if (interval_ns >= kSampleSeconds * kNsPerSecond) take_sample();
}

void Recorder::observe_cluster() {
  // Before its first lease a node replays old map changes, which are not events of the present.
  if (!cluster_events_.has_baseline() && !hears_majority(node_)) return;
  const member::ClusterView view = node_.runtime.cluster()->view();
  const bool was_cut_off = is_map_outdated_ || is_cut_off_;
  const bool is_late = was_cut_off && view.map().version != cluster_events_.map_version();
  EventLog found;
  cluster_events_.observe(view, node_.runtime.now_ms(), found);
  for (NodeEvent event : found.events()) {
    event.is_late = is_late;
    log_.add(std::move(event));
  }
  is_map_outdated_ = was_cut_off && !hears_majority(node_);
}

void Recorder::observe_replication() {
  const member::Replication& replication = node_.shared_data->replication();
  uint64_t lag_us = lag_us_max_.value_or(0);
  for (const member::PeerProgress& replicas : replication.peer_progress()) {
    lag_us = std::max(lag_us, replicas.lag_us);
  }
  lag_us_max_ = lag_us;

  const bool is_cut_off = replication.is_cut_off();
  if (std::exchange(is_cut_off_, is_cut_off) != is_cut_off) {
    add_own_event(is_cut_off ? EventKind::majority_lost : EventKind::majority_regained);
  }

  const member::ReplicationStatus now = replication.status();
  const member::ReplicationStatus before = std::exchange(replication_, now);
  const auto add_growth = [this](EventKind kind, uint64_t from, uint64_t to) {
    if (to > from) add_own_event(kind, to - from);
  };
  add_growth(EventKind::resync, before.total.resync_keys_received, now.total.resync_keys_received);
  add_growth(EventKind::repair, before.total.repairs, now.total.repairs);
  add_growth(EventKind::conflict, before.lost_writes, now.lost_writes);
  add_growth(EventKind::possible_loss, before.total.losses, now.total.losses);
}

void Recorder::add_own_event(EventKind kind, uint64_t count) {
  log_.add(
      {.time_ms = node_.runtime.now_ms(), .kind = kind, .node = shown_name(node_), .count = count});
}

Recorder::Totals Recorder::read_totals() const {
  const persistence::AppendLog* const log = node_.storage.durability().log();
  const persistence::LogFigures figures =
      log == nullptr ? persistence::LogFigures() : log->figures();
  return {.at_ns = now_ns_,
          .commands = client_requests(node_),
          .client_commands = client_reads_and_writes(node_.runtime.stats().levels),
          .errors = node_.runtime.stats().errors,
          .fsyncs = figures.syncs,
          .fsync_us = figures.total_sync_us,
          .latency = client_latency(node_)};
}

void Recorder::take_sample() {
  const Totals now = read_totals();
  const Totals before = totals_.value_or(now);
  totals_ = now;
  const float seconds = sampled_ratio(now.at_ns - before.at_ns, kNsPerSecond);
  const auto growth = [&](uint64_t Totals::*counter) {
    return static_cast<float>(counter_growth(before.*counter, now.*counter));
  };
  const Histogram latency = now.latency.since(before.latency);
  const auto percentile_us = [&latency](double share) {
    return latency.count() == 0 ? kUnknownSample
                                : sampled_ratio(latency.percentile(share), kNsPerUs);
  };
  const bool is_standalone = node_.runtime.cluster() == nullptr;
  const float fsyncs = growth(&Totals::fsyncs);
  samples_[samples_taken_++ % kSamplesMax] = {
      .at_ns = now.at_ns,
      .ops_per_s = growth(&Totals::commands) / seconds,
      .client_ops_per_s =
          is_standalone ? kUnknownSample : growth(&Totals::client_commands) / seconds,
      .errors_per_s = growth(&Totals::errors) / seconds,
      .p50_us = percentile_us(50),
      .p99_us = percentile_us(99),
      .memory = static_cast<float>(node_.storage.counted_memory()),
      .lag_ms = lag_us_max_ ? sampled_ratio(*lag_us_max_, kUsPerMs) : kUnknownSample,
      .fsync_us = fsyncs > 0 ? growth(&Totals::fsync_us) / fsyncs : kUnknownSample};
  lag_us_max_.reset();
}

std::string Recorder::text() const {
  std::string text;
  JsonWriter out(text);
  const auto write_series = [&](std::string_view name, const auto& value_of) {
    out.name(name);
    out.begin_array();
    const uint64_t first = samples_taken_ - std::min<uint64_t>(samples_taken_, kSamplesMax);
    for (uint64_t i = first; i < samples_taken_; ++i) {
      out.number(value_of(samples_[i % kSamplesMax]));
    }
    out.end_array();
  };
  const auto write_field = [&](std::string_view name, float Sample::*field) {
    write_series(name, [field](const Sample& sample) {
      return std::round(static_cast<double>(sample.*field) * 100) / 100;
    });
  };
  out.begin_object();
  out.text("node", shown_name(node_));
  out.number("time_ms", node_.runtime.now_ms());
  out.number("revision", revision());
  out.number("interval_s", kSampleSeconds);
  out.name("samples");
  out.begin_object();
  write_series("time_ms", [this](const Sample& sample) {
    return node_.runtime.now_ms() - static_cast<int64_t>((now_ns_ - sample.at_ns) / kNsPerMs);
  });
  write_field("ops_per_s", &Sample::ops_per_s);
  write_field("client_ops_per_s", &Sample::client_ops_per_s);
  write_field("errors_per_s", &Sample::errors_per_s);
  write_field("p50_us", &Sample::p50_us);
  write_field("p99_us", &Sample::p99_us);
  write_field("memory", &Sample::memory);
  write_field("lag_ms", &Sample::lag_ms);
  write_field("fsync_us", &Sample::fsync_us);
  out.end_object();
  out.name("events");
  log_.write(out);
  out.end_object();
  return text;
}

}  // namespace quoris::server
