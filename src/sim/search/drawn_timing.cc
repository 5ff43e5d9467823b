#include "sim/search/drawn_timing.h"

#include <algorithm>
#include <array>
#include <string>
#include <utility>

#include "base/units.h"
#include "cluster/member/contract/request.h"
#include "cluster/member/control_timing.h"

namespace quoris::sim {

namespace {

struct DurationRow {
  std::string_view name;
  uint64_t member::Timing::*field;
};

#define QUORIS_DURATION(field) \
  DurationRow { #field, &member::Timing::field }

constexpr std::array kDurationRows = {
    QUORIS_DURATION(unlinked_silence_us),
    QUORIS_DURATION(linked_silence_us),
    QUORIS_DURATION(reconnect_wait_us),
    QUORIS_DURATION(agreement_read_delay_us),
    QUORIS_DURATION(retry_delay_us),
    QUORIS_DURATION(failover_wait_us),
    QUORIS_DURATION(read_silence_us),
    QUORIS_DURATION(barrier_round_trip_max_us),
    QUORIS_DURATION(reader_period_us),
    QUORIS_DURATION(missing_replica_wait_us),
    QUORIS_DURATION(rejoin_grace_us),
    QUORIS_DURATION(ack_timeout_us),
    QUORIS_DURATION(takeover_fetch_timeout_us),
    QUORIS_DURATION(result_table_wait_us),
    QUORIS_DURATION(transfer_pause_us),
    QUORIS_DURATION(transfer_retry_us),
    QUORIS_DURATION(batched_read_timeout_us),
    QUORIS_DURATION(eviction_interval_us),
    QUORIS_DURATION(eviction_idle_us),
    QUORIS_DURATION(access_scan_interval_us),
    QUORIS_DURATION(position_retry_us),
    QUORIS_DURATION(resync_sender_timeout_us),
    QUORIS_DURATION(resync_receiver_timeout_us),
    QUORIS_DURATION(hint_silence_us),
    QUORIS_DURATION(hint_floor_interval_us),
    QUORIS_DURATION(hinted_delete_wait_us),
    QUORIS_DURATION(step_timeout_us),
    QUORIS_DURATION(long_run_wait_us),
    QUORIS_DURATION(batch_run_us),
    QUORIS_DURATION(shared_key_search_us),
    QUORIS_DURATION(pending_notice_interval_us),
    QUORIS_DURATION(uncertain_write_ttl_us),
    QUORIS_DURATION(value_cache_ttl_us),
    QUORIS_DURATION(pin_ttl_us),
    QUORIS_DURATION(pin_retry_us),
    QUORIS_DURATION(pin_memory_report_us),
    QUORIS_DURATION(pin_start_wait_us),
    QUORIS_DURATION(pin_move_wait_us),
    QUORIS_DURATION(outcome_query_interval_us),
    QUORIS_DURATION(step_node_silence_us),
    QUORIS_DURATION(tick_us),
    QUORIS_DURATION(stop_transfer_wait_us),
    QUORIS_DURATION(disk_recovery_us),
    QUORIS_DURATION(cut_off_after_us),
    QUORIS_DURATION(election_wait_us),
    QUORIS_DURATION(leader_link_wait_us),
    QUORIS_DURATION(publisher_wait_us),
    QUORIS_DURATION(balance_interval_us),
    QUORIS_DURATION(balance_pause_us),
    QUORIS_DURATION(balance_pause_per_member_us),
    QUORIS_DURATION(move_report_retry_us),
    QUORIS_DURATION(move_report_batching_us),
    QUORIS_DURATION(busy_notice_interval_us),
    QUORIS_DURATION(busy_notice_ttl_us),
    QUORIS_DURATION(readiness_grace_us),
    QUORIS_DURATION(route_probe_interval_us),
    QUORIS_DURATION(route_timeout_us),
    QUORIS_DURATION(merge_slice_timeout_us),
    QUORIS_DURATION(merge_save_retry_us),
    QUORIS_DURATION(merge_save_retry_max_us),
    QUORIS_DURATION(isolated_after_us),
    QUORIS_DURATION(trace_replica_wait_us),
    QUORIS_DURATION(trace_report_wait_us),
    QUORIS_DURATION(fsync_poll_interval_us),
    QUORIS_DURATION(wait_poll_interval_us),
    QUORIS_DURATION(blocked_poll_interval_us),
    QUORIS_DURATION(claim_poll_interval_us),
    QUORIS_DURATION(node_query_timeout_us),
};

#undef QUORIS_DURATION

static_assert(kDurationRows.size() * sizeof(uint64_t) == sizeof(member::Timing),
              "kDurationRows must list every field of member::Timing");

// Simulated clients give up after 5 s, and have to see a request time out before that.
constexpr uint64_t kDrawnTimeoutMaxUs = 4'000'000;

}  // namespace

void draw_timing(SimRng& rng, SimOptions& options) {
  member::Timeouts timeouts;
  if (rng.chance(400)) {
    const uint64_t ms = rng.between(member::Timeouts::kMinUs, kDrawnTimeoutMaxUs) / kUsPerMs;
    timeouts = member::Timeouts::from_ms(static_cast<int64_t>(ms));
    options.settings.emplace_back("request-timeout", std::to_string(ms));
  }
  member::Timing table;
  for (const DurationRow& row : kDurationRows) {
    if (!rng.chance(200)) continue;
    const uint64_t percent = rng.chance(500) ? rng.between(50, 99) : rng.between(101, 200);
    member::Timing changed = table;
    changed.*row.field = table.*row.field * percent / 100;
    // A scenario may go back to the default request timeout.
    const bool is_valid = member::violated_relation(changed, timeouts).empty() &&
                          member::violated_relation(changed, {}).empty() &&
                          member::fits_control(changed, {});
    if (!is_valid) continue;
    table = changed;
    options.durations.emplace_back(row.name, table.*row.field);
  }
}

ScopedTiming::ScopedTiming(const SimOptions& options) {
  for (const auto& [name, us] : options.durations) {
    const DurationRow& row = *std::ranges::find(kDurationRows, name, &DurationRow::name);
    member::installed_timing.*row.field = us;
  }
}

ScopedTiming::~ScopedTiming() { member::installed_timing = {}; }

}  // namespace quoris::sim
