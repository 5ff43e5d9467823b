// ReadBarriers: the barriers that cover a connection's buffered commands, oldest first.
//
// Commands are numbered from 0 in the order of their arrival. Pure.
// docs/internals/reads.md, "Local reads".
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/vector_queue.h"
#include "cluster/member/contract/local_read.h"

namespace quoris::server {

class ReadBarriers {
 public:
  struct Entry {
    member::ReadBarrier barrier;
    uint64_t end = 0;  // it covers the commands before this one
    uint64_t began_ns = 0;
  };

  // Returns the oldest barrier that covers the command, or null. Drops those of earlier commands.
  [[nodiscard]] const Entry* find(uint64_t command) {
    while (!entries_.empty() && entries_.front().end <= command) entries_.pop_front();
    return entries_.empty() ? nullptr : &entries_.front();
  }

  // Returns true if a barrier for the commands before `end` is neither redundant nor one too many.
  [[nodiscard]] bool has_room_for(uint64_t end) {
    return entries_.empty() || (entries_.back().end < end && entries_.size() < kEntriesMax);
  }

  void add(const Entry& entry) { entries_.push_back(Entry(entry)); }

  // Drops all barriers, because later reads must follow work that has not ended yet.
  void clear(uint64_t input_end) {
    entries_.clear();
    held_end_ = input_end;
  }

  // Returns true if the command arrived before the last clear().
  [[nodiscard]] bool was_held(uint64_t command) const { return command < held_end_; }

  // Notes that a read may have shown a later state of its partition than that of the barriers.
  void note_newer(PartitionIndex partition, uint64_t input_end) {
    newer_partition_ = partition;
    newer_end_ = input_end;
  }

  // Returns true if the command could show an older state than a read before it. `partition` is
  // empty if it reads several.
  [[nodiscard]] bool may_go_back(uint64_t command, std::optional<PartitionIndex> partition) const {
    return command < newer_end_ && partition != newer_partition_;
  }

 private:
  // Input beyond this many open barriers gets one when its first read is next.
  static constexpr size_t kEntriesMax = 64;

  VectorQueue<Entry> entries_;
  uint64_t held_end_ = 0;
  uint64_t newer_end_ = 0;
  PartitionIndex newer_partition_{0};
};

}  // namespace quoris::server
