#include "cluster/data/backlog.h"

#include "cluster/data/partition.h"

namespace quoris::data {

void Backlog::add(PartitionIndex partition, size_t bytes) {
  changes_.emplace_back(partition, bytes);
  bytes_ += bytes;
  trim();
}

void Backlog::set_limit(size_t bytes_max) {
  bytes_max_ = bytes_max;
  trim();
}

void Backlog::trim() {
  while (bytes_ > bytes_max_ && !changes_.empty()) {
    const auto [partition, bytes] = changes_.front();
    changes_.pop_front();
    bytes_ -= bytes;
    partitions_[raw(partition)]->replica().resync_sender().forget_oldest();
  }
}

}  // namespace quoris::data
