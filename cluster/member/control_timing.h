// How the durations of the data path must relate to those of Raft, gossip and the bus.
#pragma once

#include "cluster/control/options.h"
#include "cluster/member/contract/timing.h"

namespace quoris::member {

[[nodiscard]] constexpr bool fits_control(const Timing& table, const control::Options& control) {
  // An election starts within two timeouts, and a lease is shorter than one.
  const uint64_t election_us = 2 * control.raft.election_timeout_us;
  const bool outlasts_election =
      table.cut_off_after_us >= election_us && table.readiness_grace_us > election_us &&
      table.failover_wait_us > election_us + control.raft.election_timeout_us &&
      table.isolated_after_us > 2 * election_us;
  const bool outlasts_reconnect =
      table.leader_link_wait_us >= control.bus.backoff_max_us &&
      table.reconnect_wait_us >= control.bus.backoff_max_us + control.bus.handshake_us;
  const bool outlasts_gossip = table.balance_pause_us >= 2 * control.gossip.probe_period_us;
  return outlasts_election && outlasts_reconnect && outlasts_gossip;
}

static_assert(fits_control({}, {}));

}  // namespace quoris::member
