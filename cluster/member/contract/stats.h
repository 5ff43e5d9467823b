// Where a copy of a partition stands, and what a node counts of its copies.
// Pure.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>

#include "base/fields.h"
#include "base/ids.h"

namespace quoris::member {

// What a copy has, in two numbers. Changes of a partition are numbered through all epochs: `count`
// says how many a copy has seen. `synced` is the epoch in whose stream it last stood.
struct Position {
  Epoch synced{0};
  uint64_t count = 0;

  auto operator<=>(const Position&) const = default;
  static constexpr FieldList<&Position::synced, &Position::count> kFields{};
};

// Since the start.
struct ReplicationStats {
  uint64_t losses = 0;            // takeovers that may have lost what was answered
  uint64_t tail_changes = 0;      // that were sent again to copies that came back
  uint64_t resync_keys_sent = 0;  // that walks have sent
  uint64_t resync_keys_received = 0;
  uint64_t replicas_compared = 0;  // copies here, with their primaries'
  uint64_t replicas_differed = 0;  // of these
  uint64_t values_compared = 0;    // here, with their primaries'
  uint64_t leaves_differed = 0;    // where one of these was another one
  uint64_t repairs = 0;            // copies here that differed and are in line again
  uint64_t read_repairs = 0;       // of these, by a value that was read again
  uint64_t keys_repaired = 0;      // that they got and lost for it
};

// Copies at another node of what this one leads.
struct PeerProgress {
  NodeNumber node{0};
  bool is_linked = false;  // it can be reached
  bool is_full = false;    // its memory is above its limit
  uint32_t replicas = 0;
  uint32_t in_sync = 0;
  uint64_t lag = 0;      // changes that it lacks, by what was heard of it last
  size_t lag_bytes = 0;  // of changes that it has not taken
  uint64_t lag_us = 0;   // since the oldest of those was made
};

// Walks under way: to copies elsewhere, and to copies here.
struct ResyncCounts {
  size_t outgoing = 0;
  size_t waiting = 0;
  size_t incoming = 0;
};

}  // namespace quoris::member
