// DeferredChanges: changes that wait for a resync: at the replica while it installs the data, or at
// the primary while the replica is slow.
//
// They may be many more than the backlog holds, so they spill to disk. Once a change is lost, the
// queue takes no more, and ends with a gap.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "base/vector_queue.h"
#include "cluster/data/staging/spill_queue.h"
#include "cluster/data/transport/messages.h"

namespace quoris::data {

class DeferredChanges {
 public:
  DeferredChanges(StagingArea& area, PartitionIndex index)
      : area_(area), index_(index), chunks_(area) {
    area.attach(memory_);
  }

  void push(Change&& change);

  void end_with_gap() { has_gap_ = true; }

  // Returns nothing at a gap. REQUIRES: !empty().
  [[nodiscard]] std::optional<Change> pop();

  [[nodiscard]] bool empty() const { return bytes() == 0 && !has_gap_; }

  [[nodiscard]] uint64_t bytes() const { return memory_.value() + chunks_.bytes(); }

 private:
  [[nodiscard]] bool load_chunk();

  StagingArea& area_;
  PartitionIndex index_;
  VectorQueue<Change> first_;  // the decoded first chunk
  SpillQueue chunks_;
  std::string last_;  // the chunk that is being filled
  Tally memory_;      // of `first_` and `last_`
  bool has_gap_ = false;
};

}  // namespace quoris::data
