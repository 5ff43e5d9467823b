// What happens to a transaction at the sequencer, for TRACE.
#pragma once

#include <cstdint>

namespace quoris::member {

// Values are sent between nodes: append only. The marked events are about one partition.
enum class TransactionEvent : uint8_t {
  queued = 1,
  set_aside = 2,  // it needs a partition that does not respond
  batched = 3,
  lock_requested = 4,  // partition
  lock_granted = 5,    // partition
  run_started = 6,
  run_finished = 7,
  run_undone = 8,             // the batch has met keys that are not locked
  prepare_requested = 9,      // partition
  validation_requested = 10,  // partition
  voted = 11,                 // partition
  failed = 12,                // partition
  aborted = 13,
  committed = 14,  // the commit record is logged
  validated = 15,  // the batch has written nothing, and needs no commit record
  refused = 16,    // the sequencer answers with an error
};

}  // namespace quoris::member
