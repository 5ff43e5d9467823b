// The periods and limits of the control plane, with the cost of changing each.
#pragma once

#include <cstddef>
#include <cstdint>

#include "cluster/bus/bus_options.h"
#include "cluster/membership/options.h"
#include "cluster/raft/raft.h"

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

struct Options {
  bus::BusOptions bus;
  raft::Options raft;  // `self` is filled in
  membership::Options gossip;
  HealthOptions health;

  // A node renews its lease with each heartbeat from the leader, and at this interval if none
  // arrives. A lease lasts almost an election timeout, so it survives a lost heartbeat.
  uint64_t lease_renew_us = 200'000;

  // The largest offset at which two clocks agree. The cluster time slews up to it and steps beyond
  // it; a member whose time stays further off is stale. Smaller: clocks that NTP would correct form
  // no majority. Larger: a wrong clock moves the time further.
  int64_t clock_limit_us = 500'000;

  // The period of the leader loop, aligned with the bus's ticks. A change runs the loop at once.
  uint64_t leader_period_us = 50'000;

  // A node that loads shared data for longer than this is stale, and its partitions fail over.
  // Shorter: a quick restart costs them two more epochs. Longer: they are unavailable for longer.
  uint64_t quick_load_us = 500'000;

  // How many partitions move at once in a cluster that has keys. Two nodes resync only four at a
  // time, so a higher limit costs no memory, and keeps resyncs from waiting for Raft and takeovers.
  // A lower limit wastes less work if a new node fails, and causes fewer simultaneous takeovers.
  size_t moves_at_once = 64;
  // The interval between plans. Shorter: more maps, which delay messages. Longer: data moves later.
  uint64_t between_plans_us = 250'000;

  // The interval for gossiping key counts, per hundred members. Shorter: they dominate gossip.
  uint64_t keys_us = 1'000'000;

  // An unanswered proposal is resent to the current leader at this interval, until the timeout.
  uint64_t proposal_retry_us = 250'000;
  uint64_t proposal_timeout_us = 10'000'000;
  size_t proposals_max = 1'000;

  // How long the first member listens for an existing cluster before it serves data. Members call a
  // missing node at least every 2 s (bus_options.h). Shorter: a node that lost its disk may answer
  // as if the cluster were empty. Longer: a new cluster serves later.
  uint64_t bootstrap_wait_us = 2'500'000;

  // The numbers of former members are retired when fewer than this are free. Lower: a member that
  // is down can block joins sooner. Higher: numbers are retired more often.
  size_t free_numbers_min = 256;

  // The retry intervals of JOIN: normally, and after a refusal that needs an operator.
  uint64_t join_retry_us = 200'000;
  uint64_t join_refused_us = 2'000'000;

  // A learner replaces a voter that is down for this long. Shorter: a mere restart changes the
  // voters. Longer: fault tolerance is restored later.
  uint64_t voter_away_us = 10'000'000;

  // The leader transfers its role if a live member is silent for this long. Shorter than gossip's
  // suspicion: every crash changes the leader. Longer: that member may refuse clients meanwhile.
  uint64_t link_away_us = 1'000'000;
  // The minimum tenure before that transfer. It limits leader changes if no voter reaches everyone.
  uint64_t lead_min_us = 5'000'000;

  // The longest delay before the commit index is persisted. Shorter: a series of changes costs more
  // writes. Longer: a node that restarts without a majority shows an older map.
  uint64_t note_commit_us = 1'000'000;

  // The Raft log is compacted when it exceeds both this size and this multiple of the map's size.
  uint64_t log_bytes_min = uint64_t{1} << 20;
  uint64_t log_times_map = 4;
};

}  // namespace quoris::control
