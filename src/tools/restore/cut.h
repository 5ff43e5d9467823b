// Cut: the point in each partition's stream up to which it is restored, so that every transaction
// across partitions is whole or absent. Pure.
//
// The sequencer commits one batch at a time, so one batch id describes a consistent state: the
// newest committed batch that all its partitions have applied or prepared. A partition that has
// applied a later batch is rolled back to the change before it. A partition that has only prepared
// an included batch gets its prepare record applied.
//
// A transaction that was acknowledged before the first directory was copied has its commit record
// and its prepare records on quorums. So the newest replicas have them, and the cut includes it.
// Other acknowledged writes precede every batch that is left out.
//
// A partition may also lack a batch because the cluster lost it: in `quoris recover`, REMOVE FORCE
// or a power cut. The cluster went on without that part, and so does the cut.
#pragma once

#include <cstddef>
#include <limits>
#include <optional>
#include <span>
#include <vector>

#include "tools/restore/choice.h"
#include "tools/restore/transaction_history.h"

namespace quoris::tools::restore {

inline constexpr BatchId kAllBatches{std::numeric_limits<uint64_t>::max()};

struct Cut {
  BatchId last = kAllBatches;                       // later batches are left out
  std::vector<std::optional<size_t>> sources = {};  // the directory of each partition
  std::vector<bool> applies_prepared = {};          // by partition
  size_t rolled_back = 0;                           // partitions
  // Partitions whose directories may have been copied before the oldest known commit.
  size_t unverified = 0;
  size_t with_losses = 0;  // partitions that have lost their part of an included batch
  // How long every directory went on logging after the first batch that is rolled back. Copying
  // directories at different times explains no more than the replication lag.
  int64_t discarded_ms = 0;
};

struct Directories {
  std::span<const std::vector<data::ReplicaState>> states;
  std::span<const TransactionHistory* const> histories;
  // Only for rewound directories: the batches that each partition prepared after the moment.
  std::span<const std::vector<BatchId>> late_prepares = {};
};

// Returns nothing if the histories don't reach back to a consistent state.
// REQUIRES: `choice` has no missing or unfinished partition.
[[nodiscard]] std::optional<Cut> consistent_cut(const Directories& directories,
                                                const Choice& choice);

// Rolls nothing back, so transactions may be torn.
[[nodiscard]] Cut newest_cut(const Directories& directories, const Choice& choice);

}  // namespace quoris::tools::restore
