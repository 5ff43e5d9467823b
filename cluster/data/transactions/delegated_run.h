// A primary's run of the commands of a RunStep.
// docs/internals/transactions.md, "Delegated commands".
#pragma once

#include <cstdint>
#include <string>

#include "cluster/data/context.h"
#include "cluster/data/transactions/partition_locks.h"

namespace quoris::data {

// An accusation with this bit in its request id names a RunStep, and goes to the sequencer.
inline constexpr uint64_t kAccusedStep = uint64_t{1} << 63;

struct DelegatedRun {
  RunAnswer answer;       // `is_prepared` says whether the run needs a prepare record
  std::string mutations;  // for that record
};

struct RunTarget {
  PartitionIndex partition{0};
  BatchId batch{0};
  NodeNumber sequencer{0};
  uint64_t step_id = 0;
};

// Locks the commands' keys, runs the commands until one is declined or the node's RunBudget is
// spent, and undoes them. REQUIRES: `locks` is not held; no batch of the outbox is open.
[[nodiscard]] DelegatedRun run_delegated(Context& context, PartitionLocks& locks,
                                         const RunTarget& target, const RunStep& step);

}  // namespace quoris::data
