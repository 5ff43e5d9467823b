// Scrub: has all that is in memory read again, slowly, so that a value that has rotted there is
// found.
//
// Copies are compared by their versions all the time (Digest), which costs nothing and doesn't see
// a value that changed without a write. So a primary hashes its values as well, some leaves at a
// time, and each copy in line does the same at the same number of the stream. No state is kept of
// it anywhere but the place that the primary has come to. A copy whose leaf differs says so. If
// most copies say the same, one of them leads from then on; else it drops that leaf and gets it
// from the primary.
//
// Costs a few milliseconds a second on each node, whatever it holds: more data takes longer.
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

  // A slice, each tick. A pass over everything begins `every_us` after the last one did, or when
  // that is through. 0: none does.
  void go_on(uint64_t every_us);

 private:
  // Returns how much it cost, in looks at a key.
  size_t read_some(PartitionIndex index);
  void next_partition();

  Context& context_;
  const Partitions& partitions_;
  size_t partition_ = 0;   // behind the last one: the pass is through
  uint32_t position_ = 0;  // a leaf, if there were 2^kLeafBitsMax of them
  uint32_t part_ = 0;
  uint64_t began_us_ = 0;
  size_t debt_ = 0;  // looks of ticks to come
};

}  // namespace quoris::data
