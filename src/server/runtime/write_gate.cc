#include "server/runtime/write_gate.h"

#include <algorithm>
#include <array>

#include "base/assert.h"
#include "base/conditions/table.h"
#include "command/errors.h"

namespace quoris::server {
namespace {
namespace gate_table {

using enum GateAction;
using Reason = GateReason;

// Eviction is not among these, because a node whose log fails must still keep its memory limit.
constexpr GateActions kOwnChanges{maintain, expire, retry_claims, insert_in_journal, apply_source};

constexpr GateActions kNeedLoadedData =
    kOwnChanges | GateActions{read_store, evict, connect_to_source};

constexpr GateActions kNeedDisk{expire_on_read, expire_on_write, retry_claims, write_marker, lead};

// A pause keeps the data as it is, except for the writes that other nodes have already admitted.
constexpr GateActions kPaused{client_write, retry_blocked, expire_on_read, expire,
                              evict,        retry_claims,  apply_source};

constexpr auto kRows = std::to_array<GateRow>({
    {.reason = Reason::newcomer,
     .condition = Condition::joining,
     .holds = kNeedLoadedData,
     .refuses = {use_data, run_on_data},
     .error = command::errors::kNewcomer},
    {.reason = Reason::founding,
     .condition = Condition::forming,
     .holds = kNeedLoadedData | GateActions{use_data}},
    {.reason = Reason::forming,
     .condition = Condition::forming,
     .holds = kNeedLoadedData,
     .refuses = {use_data},
     .error = command::errors::kForming},
    {.reason = Reason::splitting,
     .condition = Condition::splitting,
     .holds = {route, retry_blocked}},
    {.reason = Reason::split_overdue,
     .condition = Condition::splitting,
     .holds = {retry_blocked},
     .refuses = {route},
     .error = command::errors::kLoading},
    {.reason = Reason::recovering,
     .condition = Condition::loading,
     .holds = kNeedLoadedData,
     .refuses = {run_command},
     .error = command::errors::kLoading},
    {.reason = Reason::merging,
     .condition = Condition::loading,
     .holds = kNeedLoadedData,
     .refuses = {run_on_data},
     .error = command::errors::kLoading},
    {.reason = Reason::log_failing,
     .condition = Condition::disk_failing,
     .holds = kOwnChanges | kNeedDisk,
     .refuses = {write}},
    {.reason = Reason::snapshot_failed,
     .condition = Condition::snapshot_failed,
     .holds = kNeedDisk,
     .refuses = {apply_source}},
    {.reason = Reason::snapshot_required,
     .condition = Condition::snapshot_failed,
     .refuses = {write}},
    {.reason = Reason::disk_scarce, .holds = {unmetered_write}},
    {.reason = Reason::disk_full, .condition = Condition::disk_full, .refuses = {apply_source}},
    {.reason = Reason::disk_exhausted,
     .condition = Condition::disk_full,
     .holds = {expire, expire_on_read, retry_claims, insert_in_journal}},
    // Only the source removes keys: its next INCR would recreate a missing key with a wrong value.
    {.reason = Reason::following,
     .refuses = {client_write, exec_in_place, expire_on_read, expire_on_write, expire, evict,
                 insert_in_journal},
     .error = command::errors::kReadOnlyReplica},
    {.reason = Reason::stale,
     .condition = Condition::standby_stale,
     .refuses = {client_read},
     .error = command::errors::kMasterDown},
    // The marker of the unfinished sync counts as expired, and must stay even without a source.
    {.reason = Reason::copying_source,
     .condition = Condition::standby_syncing,
     .refuses = {client_read, expire},
     .error = command::errors::kCopyingSource},
    {.reason = Reason::never_synced,
     .condition = Condition::standby_never_synced,
     .refuses = {client_read},
     .error = command::errors::kCopyingSource},
    {.reason = Reason::writes_paused, .condition = Condition::writes_paused, .holds = kPaused},
    {.reason = Reason::reads_paused,
     .condition = Condition::clients_paused,
     .holds = kPaused | GateActions{client_read}},
    {.reason = Reason::all_paused,
     .condition = Condition::clients_paused,
     .holds = kPaused | GateActions{client_read, client_command}},
    {.reason = Reason::awaiting_map, .condition = Condition::no_lease, .holds = {leased_write}},
    {.reason = Reason::switchover, .condition = Condition::switchover_waiting, .holds = kPaused},
    {.reason = Reason::switchover_sealed,
     .condition = Condition::switchover_waiting,
     .holds = kPaused,
     .refuses = {forwarded_write, exec_in_place, insert_in_journal},
     .error = command::errors::kReadOnlyReplica},
    {.reason = Reason::stopping, .condition = Condition::stopping, .holds = {connect_to_source}},
    {.reason = Reason::final_sync, .condition = Condition::stopping, .holds = {client_write}},
    {.reason = Reason::sealed,
     .condition = Condition::stopping,
     .holds = kOwnChanges | GateActions{run_requests}},
});

constexpr bool is_well_formed() {
  for (size_t i = 0; i < kRows.size(); ++i) {
    if (static_cast<size_t>(kRows[i].reason) != i) return false;
    if (kRows[i].holds.has_any(kRows[i].refuses)) return false;
  }
  return kRows.back().reason == Reason::sealed;
}

static_assert(is_well_formed());
static_assert(kRows.size() <= 32, "WriteGate has one bit for each reason");

}  // namespace gate_table
}  // namespace

std::span<const GateRow> gate_rows() { return gate_table::kRows; }

void WriteGate::toggle(GateReason reason) {
  reasons_ ^= bit(reason);
  held_ = refused_ = GateActions();
  for (const GateRow& row : gate_rows()) {
    if (!has(row.reason)) continue;
    held_ = held_ | row.holds;
    refused_ = refused_ | row.refuses;
  }
  stopped_ = held_ | refused_;
}

std::string_view WriteGate::error(GateAction action) const {
  QUORIS_ASSERT(refuses(action));
  const auto is_cause = [&](const GateRow& row) {
    return has(row.reason) && row.refuses.has(action);
  };
  return std::ranges::find_if(gate_rows(), is_cause)->error;
}

}  // namespace quoris::server
