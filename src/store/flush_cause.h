// Why a database was flushed. A cluster logs a small SWAPDB as two flushes followed by the keys,
// and `quoris restore --before-flush` must tell those from the flush that it is to undo.
//
// A flush has no expiry, so the cause is stored in that field. Every release logs and replicates
// the field unchanged, and ignores it in a flush. So this needs no data format or feature gate.
#pragma once

#include <cstdint>

#include "store/mutation.h"

namespace quoris::store {

// The values are persisted.
enum class FlushCause : int64_t {
  unknown = kNoExpiry,  // an internal flush, or one that ran on a release before 0.4.0
  command = 1,          // FLUSHDB or FLUSHALL
  swap = 2,             // SWAPDB
};

[[nodiscard]] inline Mutation flush_mutation(DbIndex db, Version version, FlushCause cause) {
  return {.kind = MutationKind::flush,
          .db = db,
          .version = version,
          .expire_at_ms = static_cast<int64_t>(cause),
          .key = {},
          .value = {}};
}

// REQUIRES: the mutation is a flush.
[[nodiscard]] inline FlushCause flush_cause_of(const Mutation& flush) {
  const FlushCause cause{flush.expire_at_ms};
  return cause == FlushCause::command || cause == FlushCause::swap ? cause : FlushCause::unknown;
}

// Returns true for the swap record of a partition. Its cause tells it from the swaps that a member
// has logged as a standalone node, whose indexes name other keyspaces.
[[nodiscard]] inline bool is_partition_swap(const Mutation& mutation) {
  return mutation.kind == MutationKind::swap &&
         FlushCause{mutation.expire_at_ms} == FlushCause::swap;
}

}  // namespace quoris::store
