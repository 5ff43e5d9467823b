// Scrub: slowly rereads all values in memory, to find those that have changed without a write.
//
// Anti-entropy compares versions (Digest), which is cheap but misses such damage. So the primary
// also hashes its values, a few leaves at a time, and each replica that is in sync does the same at
// the same position. A replica whose leaf differs reports its own hash, and the replicas then vote
// on the leaf's keys (primary/read_repair.h). A partition with an unverified replica gets a pass at
// once (verification.h).
//
// The scrub costs each node a few milliseconds a second; with more data a pass takes longer.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "cluster/data/context.h"
#include "cluster/data/partition.h"

namespace quoris::data {

class Scrub {
 public:
  // `context` and `partitions` must outlive this object.
  Scrub(Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions) {}

  // Both are called on each tick. This one asks for the verification of this node's replicas, and
  // finds the partitions that wait for it here.
  void look_for_copies();
  // Scrubs a few leaves. A pass over all data starts every `every_us`, or as soon as the previous
  // pass ends if that takes longer. With 0, passes only verify.
  void go_on(uint64_t every_us);

 private:
  [[nodiscard]] bool begin_pass(uint64_t every_us);
  // Hashes the next leaves and sends the hashes to the replicas. Returns the cost in key lookups.
  size_t read_some(PartitionIndex index);
  // Returns the replicas that get the partition's next hashes, and updates `whole_in_`.
  [[nodiscard]] std::vector<NodeNumber> receivers(Partition& partition);
  void next_partition();

  Context& context_;
  const Partitions& partitions_;
  bool is_running_ = false;
  bool is_periodic_ = false;  // otherwise the pass covers only partitions that need verification
  bool is_verification_due_ = false;
  // The epoch in which all replicas have been sent the partition's hashes so far, or nothing.
  std::optional<Epoch> whole_in_;
  uint64_t ticks_ = 0;
  size_t partition_ = 0;   // the partition being scrubbed
  uint32_t position_ = 0;  // the scrub's cursor, as a leaf number out of 2^kLeafBitsMax
  uint32_t part_ = 0;
  uint64_t began_us_ = 0;
  size_t debt_ = 0;  // work done beyond the budget, which later ticks make up for
};

}  // namespace quoris::data
