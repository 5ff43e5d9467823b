// Prefetcher: loads the memory that the next messages will touch into the CPU's cache.
//
// With many partitions nearly every message belongs to another one, and handling it alone would
// miss the cache a dozen times in a row. Each step here follows one pointer for all messages of a
// group, so that their misses overlap. It changes nothing, and trusts nothing that it reads.
#pragma once

#include <span>
#include <string_view>

#include "cluster/data/context.h"

namespace quoris::data {

class Prefetcher {
 public:
  Prefetcher(Context& context, const Partitions& partitions)
      : context_(context), partitions_(partitions) {}

  // Prefetches for encoded messages. REQUIRES: there are at most Pipe::kPreviewedMax.
  void for_items(std::span<const std::string_view> items) const;
  // Prefetches the state of these partitions.
  void for_partitions(std::span<const PartitionIndex> partitions) const;

 private:
  Context& context_;
  const Partitions& partitions_;
};

}  // namespace quoris::data
