// What the server and the data path exchange about reads from this node's own replicas. Pure.
// docs/protocol.md, "Local reads".
#pragma once

#include <cstdint>

#include "base/ids.h"
#include "cluster/member/contract/transactions.h"

namespace quoris::member {

// Covers the commands that had arrived when it was opened.
struct ReadBarrier {
  uint64_t round = 0;    // the map check that was sent next
  BatchId committed{0};  // the newest batch that was known to be committed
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
  bool is_strict = false;  // the connection has strict order
  bool is_split = false;   // the read has keys in other partitions too
};

enum class ReadDecision : uint8_t {
  declined,  // the read must go to the primary as a request
  waits,     // it may run here once its barrier is confirmed
  ready,     // it may run here now, and its reply is final
};

}  // namespace quoris::member
