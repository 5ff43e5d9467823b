// The primary's side of a cluster's REPLICAOF link: it decides whether a request of the link runs,
// and records the partition's position in the same change.
//
// The position is a LinkMarker under store::kLinkMarkerKey. So it is replicated, lost and recovered
// together with the data that it describes.
//
// For a transaction across partitions the sequencer decides, by the markers that came with its
// locks. The new markers are among the transaction's mutations.
#pragma once

#include <functional>
#include <string>

#include "base/ids.h"
#include "cluster/member/contract/transactions.h"
#include "server/exec/link_protocol.h"
#include "server/runtime/runtime.h"

namespace quoris::server {

class Storage;

enum class LinkOutcome : uint8_t {
  applied,
  failed,   // at least one of its commands is left out for good
  refused,  // for a passing reason
};

// Runs the request and writes its reply.
using LinkRequest = std::function<LinkOutcome(std::string& reply)>;

// Classifies one command's reply, in RESP.
[[nodiscard]] LinkOutcome link_outcome_of(std::string_view reply);

// REQUIRES: this node leads the partition, and no batch of the outbox is open.
[[nodiscard]] LinkAnswer admit_link_request(Runtime& runtime, Storage& storage, DbIndex partition,
                                            const LinkStamp& stamp, const LinkRequest& run);

// Returns the partition's encoded LinkState, or "" if there is no fenced link.
[[nodiscard]] std::string link_state_of(Runtime& runtime, Storage& storage, DbIndex partition);

// Updates `states` if the transaction runs. REQUIRES: the sequencer is running a batch.
[[nodiscard]] LinkTransactionAnswer admit_link_transaction(Runtime& runtime, Storage& storage,
                                                           member::LinkStates& states,
                                                           const LinkTransactionStamp& stamp,
                                                           const LinkRequest& run);

// A standalone node's marker is in database 0.
[[nodiscard]] bool is_within_full_copy(Storage& storage, DbIndex partition);

// Writes a standalone node's marker if a full sync has begun. REQUIRES: its flush's batch is open.
void mark_node_as_loading(Runtime& runtime, Storage& storage);

// Removes that marker if the full sync is over and the log can be written. REQUIRES: no turn runs.
void unmark_loaded_node(Runtime& runtime, Storage& storage);

// The slow path of hides_partition_from().
[[nodiscard]] bool is_partition_incomplete(Runtime& runtime, Storage& storage,
                                           const Caller& caller);

// The caller gets -LOADING, because its partition is in the middle of a full copy.
[[nodiscard]] inline bool hides_partition_from(Runtime& runtime, Storage& storage,
                                               const Caller& caller) {
  return (runtime.upstream().is_active() || caller.keeps_expired) &&
         is_partition_incomplete(runtime, storage, caller);
}

// The error in a reply says nothing of the command, and another try may do.
[[nodiscard]] bool is_worth_another_try(std::string_view error);

// Returns the error that made an EXEC fail; any other error as it is.
[[nodiscard]] std::string_view cause_of_error(std::string_view error);

// The reply, in RESP, is an error that is worth another try.
[[nodiscard]] bool is_passing_refusal(std::string_view reply);

}  // namespace quoris::server
