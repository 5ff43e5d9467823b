// The periods and thresholds of the judgement of node health.
#pragma once

#include <cstddef>
#include <cstdint>

namespace quoris::control {

struct HealthOptions {
  // The probe interval, for each 32 members. A shorter one detects faults sooner, but costs more
  // messages: every node probes every other.
  uint64_t probe_us = 250'000;

  // A slow node's round trip is at least this many times the majority's. With a lower ratio, uneven
  // load or distance would degrade nodes.
  uint64_t slow_ratio = 8;

  // A symptom must last this many probe rounds. That exceeds the meters' window, so one stall
  // degrades no node. More rounds make clients wait longer.
  uint64_t confirm_rounds = 16;

  // A degraded node has this long to transfer its partitions, before the leader fails them over. A
  // failover is certain to complete, but may lose writes at ONE.
  uint64_t transfer_us = 1'500'000;

  // A leader with a confirmed symptom has `step_down_us` to transfer its role. Then its followers
  // ignore it for `ignore_leader_us`, which must allow several elections. A longer time would
  // prolong the outage if no other node can be elected.
  uint64_t step_down_us = 750'000;
  uint64_t ignore_leader_us = 3'000'000;

  // A degraded node must be well for `hold_us`. The time doubles with each relapse, and is reset
  // after twice the maximum without a symptom. Longer holds leave primaries unbalanced for longer.
  uint64_t hold_us = 10'000'000;
  uint64_t hold_us_max = 320'000'000;

  // Failures within this time add up to flapping.
  uint64_t flap_window_us = 60'000'000;

  [[nodiscard]] uint64_t round_us(size_t members) const { return probe_us * (1 + members / 32); }
};

}  // namespace quoris::control
