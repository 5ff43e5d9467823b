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
  // `context` and `partitions` must outlive this object.
  Scrub(Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions) {}

  // Scrubs a few leaves; call it on each tick. A pass over all data starts every `every_us`, or as
  // soon as the previous pass ends if that takes longer. 0 disables the scrub.
  void go_on(uint64_t every_us);

 private:
  // Hashes the next leaves and sends the hashes to the replicas. Returns the cost in key lookups.
  size_t read_some(PartitionIndex index);
  void next_partition();

  Context& context_;
  const Partitions& partitions_;
  size_t partition_ = 0;   // the partition being scrubbed; past the end between passes
  uint32_t position_ = 0;  // the scrub's cursor, as a leaf number out of 2^kLeafBitsMax
  uint32_t part_ = 0;
  uint64_t began_us_ = 0;
  size_t debt_ = 0;  // work done beyond the budget, which later ticks make up for
};

}  // namespace quoris::data
