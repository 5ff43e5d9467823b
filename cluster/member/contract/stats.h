// The position of a replica, and a node's replication statistics.
// Pure.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::member {

// A replica's position. A partition's changes are numbered across all epochs: `count` is how many
// the replica has applied, and `synced` is the last epoch whose change stream it followed.
struct Position {
  Epoch synced{0};
  uint64_t count = 0;

  auto operator<=>(const Position&) const = default;
  static constexpr FieldList<&Position::synced, &Position::count> kFields{};
};

// The replicas that have acknowledged a change to their primary in its current epoch.
struct HeldAcknowledgements {
  uint32_t replicas = 0;  // besides the primary
  uint32_t fsynced_replicas = 0;
  bool is_primary_fsynced = false;

  static constexpr FieldList<&HeldAcknowledgements::replicas,
                             &HeldAcknowledgements::fsynced_replicas,
                             &HeldAcknowledgements::is_primary_fsynced>
      kFields{};
};

// Counters since startup.
struct ReplicationStats {
  uint64_t losses = 0;        // takeovers that may have lost acknowledged writes
  uint64_t tail_changes = 0;  // changes resent from the backlog to returning replicas
  uint64_t resync_keys_sent = 0;
  uint64_t resync_keys_received = 0;
  uint64_t replicas_compared = 0;  // anti-entropy checks of local replicas
  uint64_t replicas_differed = 0;  // checks that found a difference
  uint64_t values_compared = 0;    // values that the scrub compared with the primary's
  uint64_t leaves_differed = 0;    // leaves in which the scrub found a mismatch
  uint64_t repairs = 0;            // local replicas that diverged and are in sync again
  uint64_t read_repairs = 0;       // repairs that the scrub triggered
  uint64_t keys_repaired = 0;      // keys that repairs wrote or deleted
};

// How far another node's replicas lag, in the partitions whose primary is this node.
struct PeerProgress {
  NodeNumber node{0};
  bool is_linked = false;  // the node is reachable
  bool is_full = false;    // the node is above its memory limit
  uint32_t replicas = 0;
  uint32_t in_sync = 0;
  uint64_t lag = 0;      // changes that the node lacks, as of its last report
  size_t lag_bytes = 0;  // size of the changes that the node has not acknowledged
  uint64_t lag_us = 0;   // age of the oldest change that the node has not acknowledged
};

// Counts of current resyncs: outgoing to remote replicas, and incoming to local ones.
struct ResyncCounts {
  size_t outgoing = 0;
  size_t waiting = 0;
  size_t incoming = 0;
};

}  // namespace quoris::member
