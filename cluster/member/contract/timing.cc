#include "cluster/member/contract/timing.h"

#include "cluster/member/contract/request.h"

namespace quoris::member {

namespace {

#define QUORIS_RELATION(condition) \
  if (!(condition)) return #condition

constexpr std::string_view check_relations(const Timing& t, const Timeouts& timeouts) {
  // A request outlasts every wait that a healthy cluster imposes on it.
  QUORIS_RELATION(t.transfer_pause_us + t.linked_silence_us < timeouts.request_us);
  QUORIS_RELATION(t.ack_timeout_us + t.missing_replica_wait_us < timeouts.request_us);
  QUORIS_RELATION(t.batched_read_timeout_us < timeouts.request_us);
  QUORIS_RELATION(t.hint_silence_us < timeouts.request_us);
  QUORIS_RELATION(2 * t.pending_notice_interval_us < timeouts.request_us);
  // Locks are released before the requests that wait for them time out.
  QUORIS_RELATION(t.shared_key_search_us < timeouts.key_search_us());
  QUORIS_RELATION(timeouts.key_search_us() < timeouts.request_us);
  QUORIS_RELATION(t.step_timeout_us < timeouts.abandoned_lock_us());
  QUORIS_RELATION(timeouts.abandoned_lock_us() < timeouts.request_us);
  // A refusal reaches the coordinator before it gives up.
  QUORIS_RELATION(timeouts.stalled_queue_us() + 2 * t.tick_us < timeouts.request_us);
  QUORIS_RELATION(timeouts.set_aside_us() + 2 * t.tick_us < timeouts.transaction_us());
  // A takeover fits into the extension that a request gets, and the result outlives both
  // extensions.
  QUORIS_RELATION(t.result_table_wait_us + t.takeover_fetch_timeout_us + t.linked_silence_us <
                  t.failover_wait_us);
  QUORIS_RELATION(timeouts.transaction_us() + 2 * (t.failover_wait_us + timeouts.disk_wait_us) <
                  timeouts.idle_result_us());
  QUORIS_RELATION(timeouts.idle_result_us() < t.uncertain_write_ttl_us);
  // A node that is alive is heard before it counts as silent.
  QUORIS_RELATION(2 * t.tick_us < t.read_silence_us);
  QUORIS_RELATION(2 * t.tick_us < t.step_node_silence_us);
  QUORIS_RELATION(t.read_silence_us <= t.agreement_read_delay_us);
  QUORIS_RELATION(t.unlinked_silence_us < t.linked_silence_us);
  QUORIS_RELATION(2 * t.busy_notice_interval_us <= t.linked_silence_us);
  QUORIS_RELATION(2 * t.busy_notice_interval_us <= t.step_timeout_us);
  QUORIS_RELATION(3 * t.busy_notice_interval_us <= t.busy_notice_ttl_us);
  QUORIS_RELATION(3 * t.route_probe_interval_us <= t.route_timeout_us);
  // A transfer is reported while requests are paused, and failed transfers leave time to serve.
  QUORIS_RELATION(2 * t.move_report_retry_us < t.transfer_pause_us);
  QUORIS_RELATION(2 * t.transfer_pause_us <= t.transfer_retry_us);
  QUORIS_RELATION(2 * t.balance_interval_us < t.stop_transfer_wait_us);
  // A node without a lease first refuses requests, then reports not ready, then drops clients.
  QUORIS_RELATION(t.cut_off_after_us < t.readiness_grace_us);
  QUORIS_RELATION(t.readiness_grace_us < t.isolated_after_us);
  QUORIS_RELATION(Timeouts::kDefaultUs < t.election_wait_us);
  // A link that is being reconnected is waited for.
  QUORIS_RELATION(t.leader_link_wait_us < t.reconnect_wait_us);
  QUORIS_RELATION(t.reconnect_wait_us <= t.long_run_wait_us);
  QUORIS_RELATION(2 * t.trace_replica_wait_us < t.trace_report_wait_us);
  QUORIS_RELATION(t.merge_save_retry_us <= t.merge_save_retry_max_us);
  return {};
}

#undef QUORIS_RELATION

static_assert(check_relations({}, {Timeouts::kMinUs}).empty());
static_assert(check_relations({}, {Timeouts::kDefaultUs}).empty());
static_assert(check_relations({}, {Timeouts::kMaxUs}).empty());
// Fsyncs of a second add nearly this much.
static_assert(check_relations({}, Timeouts{Timeouts::kMinUs}.with_disk_wait(4'000'000)).empty());
static_assert(check_relations({}, Timeouts{Timeouts::kMaxUs}.with_disk_wait(4'000'000)).empty());

}  // namespace

constinit Timing installed_timing;

std::string_view violated_relation(const Timing& table, const Timeouts& timeouts) {
  return check_relations(table, timeouts);
}

}  // namespace quoris::member
