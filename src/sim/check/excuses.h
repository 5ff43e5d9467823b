// The excuses: every reason for which a checker accepts what it would otherwise complain about.
//
// An excuse counts when it suppresses a complaint. If several apply, only the first counts, so
// checkers try ordinary faults before special cases. A name that ends in "(skipped)" counts checks
// that were not made, and whose result is unknown.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string_view>

namespace quoris::sim {

// clang-format off
#define QUORIS_EXCUSES(X) \
  X(availability_fault_point, "availability: a fault point has hit the request") \
  X(availability_no_majority, "availability: no majority was surely reachable") \
  X(availability_forming, "availability: the cluster was forming") \
  X(availability_newcomer, "availability: the node was waiting to join") \
  X(availability_oom, "availability: -OOM") \
  X(availability_resync_at_all, "availability: ALL waits for a resync") \
  X(cluster_no_majority, "cluster: no leader, and no healthy majority (skipped)") \
  X(cluster_member_fault, "cluster: a member is down after a fault (skipped)") \
  X(cluster_member_clock, "cluster: a member may lack the time (skipped)") \
  X(cluster_proposal_fault, "cluster: a fault hit a proposal's node (skipped)") \
  X(commits_loss, "commits: an allowed loss") \
  X(commits_later_epoch, "commits: a record's epoch has ended") \
  X(commits_second_cluster, "commits: a second cluster exists (skipped)") \
  X(convergence_field_expiry, "convergence: hash fields may have expired") \
  X(copies_slow_resync, "copies: resyncs run in tiny slices") \
  X(damage_read, "damaged-values: a read shows damage on half of the replicas") \
  X(damage_repair, "damaged-values: half of the replicas have the damage (skipped)") \
  X(damage_tie, "damaged-values: an unverified replica ties the vote (skipped)") \
  X(health_fault, "health: a member is degraded after a fault") \
  X(health_flapping, "health: a member is flapping after two faults") \
  X(hints_later_epoch, "hints: the write's epoch has ended (skipped)") \
  X(idmp_clocks, "idempotent-producers: wrong clocks have expired an iid") \
  X(indexes_clocks, "indexes: wrong clocks have moved an expiry") \
  X(liveness_relay, "liveness: a slow reply may have been relayed (skipped)") \
  X(liveness_thin_link, "liveness: the primary's link is mildly thin or lossy") \
  X(long_script_failure, "long-scripts: a write is uncertain after a failure") \
  X(loss_discarded, "losses: the operator has discarded replicas") \
  X(loss_power_cut, "losses: a power cut without appendfsync always") \
  X(loss_failing_disk, "losses: announced after a replica's disk has failed") \
  X(loss_broken_start, "losses: announced after a replica's crash during startup") \
  X(loss_deposed, "losses: announced by a deposed primary") \
  X(loss_incomplete, "losses: announced after torn logs or damage") \
  X(loss_second_cluster, "losses: announced by a second cluster") \
  X(lost_write, "losses: a write is in an allowed loss") \
  X(lost_commit_record, "losses: a commit record may be in an allowed loss") \
  X(torn_transaction, "losses: a partial replica has torn a transaction") \
  X(min_replicas_late_ack, "min-replicas: an acknowledgement may be late (skipped)") \
  X(outage_other_faults, "outages: other faults, or too few replicas") \
  X(outage_expected, "outages: an error at the failed node, or before recovery") \
  X(progress_own_node, "progress: a fault at the client's node") \
  X(progress_network, "progress: a network fault") \
  X(progress_other_node, "progress: a fault at another node") \
  X(progress_fault_point, "progress: a fault point has hit the request") \
  X(progress_oom, "progress: -OOM while a scenario fills the memory") \
  X(progress_forming, "progress: the cluster was forming") \
  X(progress_first_second, "progress: a refusal in the first second") \
  X(progress_resync_at_all, "progress: ALL waits for a resync") \
  X(progress_slow_resync, "progress: resyncs run in tiny slices") \
  X(progress_retransmission, "progress: a link waits to retransmit") \
  X(progress_join_backoff, "progress: a wiped node backs off before it joins") \
  X(progress_join_clock, "progress: a joining node has a wrong clock") \
  X(progress_bgsave, "progress: BGSAVE may fail") \
  X(registers_loss, "registers: an allowed loss") \
  X(registers_clocks, "registers: wrong clocks have moved an expiry") \
  X(ttl_clocks, "renewed-ttls: most clocks were wrong") \
  X(replicaof_full_sync, "replicaof: a full sync after an allowed loss") \
  X(replicaof_torn, "replicaof: the missing write is in an allowed loss") \
  X(replication_loss, "replication: an epoch begins with an allowed loss") \
  X(replication_ping, "replication: the final power cut loses a journal's PINGs") \
  X(replication_deposed, "replication: an old primary's write after a loss (skipped)") \
  X(replication_stale_read, "replication: a stale local read after a loss") \
  X(replication_left, "replication: a node has left the replica set") \
  X(replication_discarded, "replication: all holders were discarded") \
  X(replication_stranded, "replication: a move ends without removed members") \
  X(replication_second_cluster, "replication: a second cluster exists (skipped)") \
  X(scenario_has_faults, "scenarios: a fault-free scenario was given faults") \
  X(second_founder_unreachable, "second-founder: no member reached it (skipped)") \
  X(service_fault_point, "service: a fault point has hit the request") \
  X(service_not_calm, "service: the cluster is not calm") \
  X(service_blocking, "service: the command blocks on purpose") \
  X(service_long_wait, "service: the client allows long waits") \
  X(service_replicaof, "service: -LOADING during the full sync of REPLICAOF") \
  X(service_tiny_backlog, "service: ALL awaits a resync that a tiny backlog caused") \
  X(session_ended, "sessions: the node has stopped or is leaving") \
  X(session_failure, "sessions: the client's node or primary has failed a request") \
  X(session_forming, "sessions: the cluster was forming") \
  X(session_cut_off, "sessions: a node was cut off") \
  X(session_permit_lost, "sessions: a new primary, or a delayed node has missed its permit") \
  X(spread_uneven, "spread: racks or weights are uneven") \
  X(stamps_lost_hint, "stamps: a hint was lost with its node's disk") \
  X(stamps_conflict_overflow, "stamps: the conflict log has overflowed") \
  X(time_wrong_majority, "time: most clocks were wrong") \
  X(tombstones_loss, "tombstones: a loss was announced") \
  X(values_faults, "transaction-values: an error or reruns under faults") \
  X(values_oom, "transaction-values: -OOM") \
  X(values_pin_refused, "transaction-values: a pin was refused") \
  X(values_damage, "transaction-values: a value was damaged") \
  X(failed_probe, "write-ranks: the probe of an uncertain write may have failed")
// clang-format on

#define QUORIS_EXCUSE_ID(id, name) id,
enum class Excuse : uint8_t { QUORIS_EXCUSES(QUORIS_EXCUSE_ID) };
#undef QUORIS_EXCUSE_ID

struct ExcuseRow {
  Excuse excuse{};
  std::string_view name;
};

#define QUORIS_EXCUSE_ROW(id, name) ExcuseRow{Excuse::id, (name)},
inline constexpr std::array kExcuses = {QUORIS_EXCUSES(QUORIS_EXCUSE_ROW)};
#undef QUORIS_EXCUSE_ROW
#undef QUORIS_EXCUSES

using ExcuseCounts = std::map<Excuse, uint64_t>;

}  // namespace quoris::sim
