// Backlog: keeps the replication backlog of all partitions within one limit.
//
// Each partition's ResyncSender holds its own changes. This class knows their order and size, and
// makes the partition with the oldest change drop it.
#pragma once

#include <deque>
#include <utility>

#include "cluster/data/partition_set.h"

namespace quoris::data {

class Backlog {
 public:
  Backlog(const Partitions& partitions, size_t bytes_max)
      : partitions_(partitions), bytes_max_(bytes_max) {}

  // Accounts for a change added to the partition's backlog, then trims the backlog to its limit.
  void add(PartitionIndex partition, size_t bytes);
  void set_limit(size_t bytes_max);

  [[nodiscard]] size_t bytes() const { return bytes_; }

 private:
  void trim();

  const Partitions& partitions_;
  size_t bytes_max_;
  // The partition and size of each change, oldest first.
  std::deque<std::pair<PartitionIndex, size_t>> changes_;
  size_t bytes_ = 0;
};

}  // namespace quoris::data
