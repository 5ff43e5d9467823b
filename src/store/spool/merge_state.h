// MergeState: how far the journal has merged each spool. It is stored in partition 0, and changes
// in the same batch as the journal.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "store/spool/spools.h"

namespace quoris::store {

// The journal, as the merge sees it.
class MergeTarget {
 public:
  virtual ~MergeTarget() = default;
  virtual void append(const TextUnit& unit) = 0;
  // Called instead of appending entries that are missing. No follower may continue past this point.
  virtual void interrupt(const SpoolGap& gap) = 0;
  // Returns the current position, without MergedCut::cut.
  [[nodiscard]] virtual MergedCut position() = 0;
};

class MergeState {
 public:
  // Reads the state. That of another generation counts as absent.
  MergeState(const SpoolRecords& records, uint64_t generation, size_t partitions);

  [[nodiscard]] SpoolCursor cursor(PartitionIndex partition) const {
    return {.partition = partition, .stamp = cursors_[raw(partition)]};
  }

  [[nodiscard]] const MergedCut* find_cut(uint64_t id) const;

  // Ends a round. REQUIRES: the extracts answer queries with these cursors and one watermark, and
  // cover each partition at least once.
  void merge(std::span<const SpoolExtract> extracts, MergeTarget& target);

  // Stores what merge() has changed. Returns false if there is nothing.
  bool save(SpoolRecords& records) const;

 private:
  // Returns false if there is no gap.
  bool skip_gaps(std::span<const SpoolExtract> extracts, MergeTarget& target);
  void add_cut(const SpoolEntry& marker, MergeTarget& target);

  MergeHeader header_;
  std::vector<Version> cursors_;
  std::vector<Version> stored_cursors_;
  bool is_stored_ = false;
};

}  // namespace quoris::store
