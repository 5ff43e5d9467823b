// What the server and the data path exchange about reads from this node's own replicas. Pure.
// docs/internals/reads.md, "Local reads".
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "base/ids.h"

namespace quoris::member {

// Covers the commands that had arrived when it was opened.
struct ReadBarrier {
  uint64_t round = 0;    // the map check that was sent next
  uint64_t mark = 0;     // identifies the moment, for Requests::has_changed()
  uint64_t watched = 0;  // for the simulator
};

// How this node can serve reads of a partition, according to the map alone.
enum class ReadRole : uint8_t {
  none,  // it has no replica, can't tell when its replica is stable, or needs no barrier
  replica,
  primary,
};

// The part of a read that concerns one partition.
struct LocalRead {
  uint64_t connection = 0;
  PartitionIndex partition{0};
  bool is_strict = false;                       // the connection has strict order
  bool is_split = false;                        // it must show one moment of several partitions
  bool may_hold = false;                        // its reply may wait
  std::span<const std::string_view> keys = {};  // empty: it may read any key of the partition
};

// A read that has run on a replica, and has seen changes that may not be committed.
struct HeldRead {
  PartitionIndex partition{0};
  Epoch epoch{0};
  uint64_t count = 0;  // the replica's change count
  uint64_t ran_us = 0;
};

enum class ReadDecision : uint8_t {
  declined,  // the read must go to the primary as a request
  waits,     // it may run here once its barrier is confirmed
  ready,     // it may run here now, and its reply is final
  held,      // it may run here now, but its reply must wait (Requests::hold_read())
};

}  // namespace quoris::member
