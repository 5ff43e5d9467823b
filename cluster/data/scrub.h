// Scrub: slowly rereads all values in memory, to find those that have changed without a write.
//
// Anti-entropy compares versions (Digest), which is cheap but misses such damage. So the primary
// also hashes its values, a few leaves at a time, and each replica that is in sync does the same at
// the same position. The only state is the primary's cursor. A replica whose leaf differs reports
// its own hash. If a majority reports the same hash, one of those replicas becomes the primary.
// Otherwise the replica drops the leaf and resyncs it.
//
// The scrub costs each node a few milliseconds a second; with more data a pass takes longer.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/partition.h"

namespace quoris::data {

class Scrub {
 public:
  // Both outlive this.
  Scrub(Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions) {}

  // Runs one slice; call it each tick. A pass begins `every_us` after the last one began, or when
  // that one ends if it takes longer. 0 turns the scrub off.
  void go_on(uint64_t every_us);

 private:
  // Returns the cost in key lookups.
  size_t read_some(PartitionIndex index);
  void next_partition();

  Context& context_;
  const Partitions& partitions_;
  size_t partition_ = 0;   // past the last partition when the pass is complete
  uint32_t position_ = 0;  // a leaf, if there were 2^kLeafBitsMax of them
  uint32_t part_ = 0;
  uint64_t began_us_ = 0;
  size_t debt_ = 0;  // lookups that are charged to later ticks
};

}  // namespace quoris::data
