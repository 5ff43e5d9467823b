// Recorder: the last hour of a node's statistics, and its events. STATUS HISTORY shows both.
//
// It runs from the node's timer and reads counters that exist anyway: requests do no work for it,
// and it sends nothing. Nothing is persisted.
// Invariants: at most kSamplesMax samples, allocated at the start. It changes nothing of the node.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/histogram.h"
#include "monitoring/cluster_events.h"
#include "server/stats/event_log.h"

namespace quoris::server {

struct MonitoringParts;

class Recorder {
 public:
  static constexpr uint64_t kSampleSeconds = 5;
  static constexpr size_t kSamplesMax = 3'600 / kSampleSeconds;

  // `node` outlives this.
  explicit Recorder(MonitoringParts& node);

  // Called `hz` times a second with the monotonic time.
  void tick(uint64_t now_ns);

  // Grows whenever text() has something new.
  [[nodiscard]] uint64_t revision() const { return samples_taken_ + log_.revision(); }

  // One JSON object.
  [[nodiscard]] std::string text() const;

 private:
  // Averages over the interval that ends at `at_ns`. NaN: unknown.
  struct Sample {
    uint64_t at_ns = 0;  // monotonic, so that samples stay in order when the time is set
    float ops_per_s = 0;
    float client_ops_per_s = 0;  // reads and writes of this node's clients, wherever they ran
    float errors_per_s = 0;
    float p50_us = 0;
    float p99_us = 0;
    float memory = 0;    // at the end
    float lag_ms = 0;    // the maximum
    float fsync_us = 0;  // the mean over the append-only log's fsyncs
  };

  // The node's counters when the present interval began.
  struct Totals {
    uint64_t at_ns = 0;
    uint64_t commands = 0;
    uint64_t client_commands = 0;
    uint64_t errors = 0;
    uint64_t fsyncs = 0;
    uint64_t fsync_us = 0;
    Histogram latency;
  };

  void observe_cluster();
  void observe_replication();
  void take_sample();
  [[nodiscard]] Totals read_totals() const;
  void add_own_event(EventKind kind, uint64_t count = 0);

  MonitoringParts& node_;
  uint64_t now_ns_ = 0;
  uint64_t next_second_ns_ = 0;

  std::vector<Sample> samples_;  // a ring: the next one goes to samples_taken_ % kSamplesMax
  uint64_t samples_taken_ = 0;
  std::optional<Totals> totals_;
  std::optional<uint64_t> lag_us_max_;  // of the present interval

  EventLog log_;
  ClusterEvents cluster_events_;
  member::ReplicationStatus replication_;  // as last seen
  bool is_cut_off_ = false;
  bool is_map_outdated_ = false;  // from a network partition until the next lease
  bool has_log_failed_ = false;
};

}  // namespace quoris::server
