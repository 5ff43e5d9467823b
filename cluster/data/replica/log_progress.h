// LogProgress: tells each replica when its writes have become durable in this node's log.
//
// A change counts once the log has acknowledged it, as `appendfsync` defines that. A replica's
// state record counts only after an fsync, under every policy.
// docs/internals/protocol.md, "Changes".
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <vector>

#include "cluster/data/partition_set.h"
#include "cluster/member/contract/journal.h"

namespace quoris::data {

class LogProgress {
 public:
  LogProgress(member::Journal& journal, const Partitions& partitions)
      : journal_(journal), partitions_(partitions) {}

  // Records a write of this turn. Partition::on_logged() is called once the write is durable.
  void note_written(PartitionIndex partition, uint64_t generation, uint64_t count,
                    bool is_state_record) {
    std::vector<Written>& fresh = (is_state_record ? states_ : changes_).fresh;
    if (fresh.empty() || fresh.back().partition != partition ||
        fresh.back().generation != generation) {
      fresh.push_back({.partition = partition, .generation = generation});
    }
    fresh.back().count = std::max(fresh.back().count, count);
  }

  // Returns true if a replica has a change that this turn has yet to append to the log.
  [[nodiscard]] bool has_fresh_changes() const { return !changes_.fresh.empty(); }

  // Returns the bytes that may still be appended before the log has to catch up.
  [[nodiscard]] uint64_t room() const { return journal_.room(); }

  // Adds the partitions with newly durable writes to `advanced`. REQUIRES: the turn is logged.
  void end_turn(PartitionSet& advanced);

 private:
  struct Written {
    PartitionIndex partition{0};
    uint64_t generation = 0;
    uint64_t count = 0;
    uint64_t log_end = 0;
  };

  struct Queue {
    std::vector<Written> fresh;  // written in this turn, so `log_end` is not known yet
    std::deque<Written> waiting;
  };

  void advance(Queue& queue, uint64_t durable, PartitionSet& advanced);

  member::Journal& journal_;
  const Partitions& partitions_;
  Queue changes_;
  Queue states_;
};

}  // namespace quoris::data
