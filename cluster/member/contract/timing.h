// Timing: the durations of the data path, of the member and of routing, in one table.
//
// They affect speed and availability, never safety. The simulator checks that by drawing other
// values for a run, within the relations that timing.cc states. The request timeout is a setting
// (Timeouts in request.h); Raft, gossip and the bus have their own (cluster/control/options.h).
// On slow disks, the durations that span fsyncs are extended by Timeouts::disk_wait_us.
#pragma once

#include <cstdint>
#include <string_view>

namespace quoris::member {

struct Timeouts;

// How long after its start a node waits for missing peers if a majority needs its unconfirmed vote
// or replica (docs/internals/restores.md). With a longer wait, a dead machine delays the service
// after a power cut. With a shorter one, the only intact log is missed if its machine boots slowly.
inline constexpr uint64_t kUnconfirmedWaitUs = 10'000'000;

struct Timing {
  // --- the coordinator ---------------------------------------------------------------------------
  // A request is retried once it has waited this long for a replaced, disconnected primary. A lower
  // value causes needless retries when that node is only busy; a higher one delays each failover.
  uint64_t unlinked_silence_us = 100'000;
  // A request is retried after this long if its replaced primary is silent but still connected.
  uint64_t linked_silence_us = 250'000;
  // How long a request waits for a data link that has timed out behind a long command at either
  // end. The time covers the bus's longest reconnect backoff and a handshake.
  uint64_t reconnect_wait_us = 2'000'000;
  // The replicas are asked for a read that the primary has not answered for this long, and again at
  // this interval. A lower value makes replicas run reads whose primary is only slow.
  uint64_t agreement_read_delay_us = 100'000;
  // The delay before a refused request is sent again to the same primary.
  uint64_t retry_delay_us = 20'000;
  // A request that sees a new primary has at least this long left: a takeover may have to wait for
  // the old primary's lease.
  uint64_t failover_wait_us = 2'000'000;
  // Replicas are asked for a read only if its primary has been silent for this long. A primary that
  // is merely slow answers by itself.
  uint64_t read_silence_us = 80'000;
  // Reads stop waiting for a peer's answer to a barrier after `read_silence_us` plus twice the
  // round trip of the fastest peer, which counts up to this time.
  uint64_t barrier_round_trip_max_us = 250'000;
  // A primary tells a replica what it has logged for one or two periods after that node's last map
  // check. With a shorter period, it repeats the positions of all partitions more often.
  uint64_t reader_period_us = 1'000'000;

  // --- the primary -------------------------------------------------------------------------------
  // How long a request at ALL waits for a replica that is out of sync or unreachable. A longer wait
  // refuses fewer writes after a brief outage, but also delays the requests behind them.
  uint64_t missing_replica_wait_us = 250'000;
  // Every epoch begins with all replicas out of sync. Those with intact data still count for
  // min-replicas-to-write for this long, so that a new epoch refuses no writes. A longer time also
  // counts a failed replica for longer.
  uint64_t rejoin_grace_us = 1'000'000;
  // A replica that takes longer than this to acknowledge a change is considered stuck, and writes
  // at ALL are refused. With a shorter time a slow fsync causes refusals. With a longer one more
  // writes end as -UNCERTAIN.
  uint64_t ack_timeout_us = 1'000'000;
  // Copying from another replica is abandoned after this long without progress. The timeout doubles
  // with each failure, up to 8 s, because a large value may be in transit.
  uint64_t takeover_fetch_timeout_us = 250'000;
  // A primary without a result table waits this long for more reports than a majority. A shorter
  // wait makes open writes uncertain if a replica is slow; a longer one stalls if another node is
  // down.
  uint64_t result_table_wait_us = 500'000;
  // How long requests are paused for a transfer, which needs one Raft commit. A longer pause
  // interrupts fewer requests when the commit is slow, but stalls the partition when it fails.
  uint64_t transfer_pause_us = 1'000'000;
  // After a failed transfer, requests are served for this long before the next attempt, so that
  // repeated failures don't stall the partition most of the time.
  uint64_t transfer_retry_us = 3'000'000;
  // A batched read is refused if its reply has waited this long, for example because its map check
  // was lost. The per-partition requests that then repeat the read have the request timeout.
  uint64_t batched_read_timeout_us = 1'000'000;
  // The interval between eviction rounds. A longer one saves CPU, but lets memory grow further.
  uint64_t eviction_interval_us = 1'000;
  // The pause after a round that evicted nothing. A new `maxmemory-policy` may wait this long.
  uint64_t eviction_idle_us = 100'000;
  // The minimum interval between two access scans of a partition. A shorter interval loses less LRU
  // and LFU information in a crash, but sends the clocks of hot keys more often.
  uint64_t access_scan_interval_us = 1'000'000;

  // --- replicas and resync -----------------------------------------------------------------------
  // The delay before a position report is repeated. It doubles each time, up to 1.3 s, because the
  // answer may be large.
  uint64_t position_retry_us = 20'000;
  // A resync is abandoned if the sender is silent for this long.
  uint64_t resync_sender_timeout_us = 5'000'000;
  // A resync whose receiver is silent for this long is abandoned.
  uint64_t resync_receiver_timeout_us = 5'000'000;

  // --- hints -------------------------------------------------------------------------------------
  // Once the primary has been silent this long, writes at ONE are stored as hints. A shorter time
  // creates hints during brief stalls. A longer one makes clients wait longer in a failure.
  uint64_t hint_silence_us = 500'000;
  // The interval at which nodes announce how old their pending hints can be (their floor). A
  // shorter interval purges tombstones sooner, but costs more messages while keys are being
  // deleted.
  uint64_t hint_floor_interval_us = 1'000'000;
  // How long a DEL that was stored as a hint waits for the primary to say whether the key existed.
  uint64_t hinted_delete_wait_us = 500'000;

  // --- transactions across partitions ------------------------------------------------------------
  // A batch is aborted when a step has no answer for this long. The time doubles with each timeout
  // of one of its requests, and grows with the size of the mutations.
  uint64_t step_timeout_us = 200'000;
  // After a long script the steps have as long as it has run, up to this time, because an abort
  // would repeat it. The time covers reconnecting the data links, which may have timed out
  // meanwhile.
  uint64_t long_run_wait_us = 2'000'000;
  // A batch starts no further request after running this long. The rest waits for the
  // next batch, so that the node's other clients get their turn.
  uint64_t batch_run_us = 10'000;
  // If the first request still meets new keys after this time, it goes on in a batch of its own.
  // That releases the keys of the others before the commands that wait for them time out.
  uint64_t shared_key_search_us = 250'000;
  // The interval at which coordinators are told that their requests are still waiting.
  uint64_t pending_notice_interval_us = 500'000;
  // A connection's uncertain writes and refusals are forgotten after this time: it may have closed.
  uint64_t uncertain_write_ttl_us = 600'000'000;
  // The sequencer drops a cached value that has not been used for this long.
  uint64_t value_cache_ttl_us = 60'000'000;
  // A pin is removed once no transaction has used a large value of its partition for this long.
  uint64_t pin_ttl_us = 600'000'000;
  // The interval between proposals of pins, and between runs of a request that needs a replica.
  uint64_t pin_retry_us = 250'000;
  // The time in which gossip shows the memory that a moved partition takes. Nodes with `maxmemory`
  // get no further pin until then.
  uint64_t pin_memory_report_us = 3'000'000;
  // How long a request waits for the move of a pinned partition to begin, and to end.
  uint64_t pin_start_wait_us = 30'000'000;
  uint64_t pin_move_wait_us = 300'000'000;
  // A primary asks the sequencer about a prepare record after this time, and again at this
  // interval.
  uint64_t outcome_query_interval_us = 200'000;
  // While any partition is silent, a node that has been silent this long is avoided altogether.
  // Otherwise each of its partitions would fail a batch of its own.
  uint64_t step_node_silence_us = 100'000;

  // --- the member --------------------------------------------------------------------------------
  // The timer interval for takeovers, resyncs and request timeouts. A shorter one ends a failover
  // sooner, but makes an idle node with many partitions do more work.
  uint64_t tick_us = 25'000;
  // How long a stopping node waits for others to take over its partitions. A longer wait completes
  // more transfers when the leader or a disk is slow, but delays shutdown if the leader is down.
  uint64_t stop_transfer_wait_us = 1'000'000;
  // How long a failed disk must accept writes before it counts as healthy. A longer time keeps an
  // unreliable disk from moving partitions back and forth, but delays their return.
  uint64_t disk_recovery_us = 5'000'000;
  // After this time without a lease, a node that reaches no majority refuses requests at once. With
  // a shorter time, a brief network partition would fail requests. With a longer one, clients would
  // wait in vain.
  uint64_t cut_off_after_us = 1'000'000;
  // How long a node that reaches a majority waits for an election before it counts as cut off.
  // A deposed primary may accept writes at ONE for this long.
  uint64_t election_wait_us = 3'000'000;
  // The extra time to wait for a lease after a link comes up. The lease arrives over the link to
  // the Raft leader, which may take this long to reconnect (backoff_max_us in bus_options.h).
  uint64_t leader_link_wait_us = 1'000'000;
  // Publishers wait this long for a congested link. After that the peer counts as stalled, and
  // messages that don't fit into its queue are dropped. A longer wait lets a frozen node block
  // publishers for longer. A shorter one loses messages sooner on a slow link.
  uint64_t publisher_wait_us = 500'000;
  // The interval between checks for primaries to transfer. A
  // faster pace restores balance sooner, but makes more requests wait at the same time.
  uint64_t balance_interval_us = 100'000;
  // The pause before primaries are rebalanced: a base time plus a time per member. It lets gossip
  // announce a node that declines partitions, and lets a restarted node get ready. With a shorter
  // pause, partitions may go to a node that is stopping or starting, which fails requests.
  uint64_t balance_pause_us = 600'000;
  uint64_t balance_pause_per_member_us = 20'000;
  // The interval at which a completed move is proposed again. A shorter one ends a move sooner when
  // it waits for a new primary, but adds Raft entries that change nothing.
  uint64_t move_report_retry_us = 100'000;
  // How long reports are collected into one proposal if no request is waiting for them.
  uint64_t move_report_batching_us = 250'000;
  // A node counts as busy once its event loop has been blocked for this long, and repeats its
  // notice at this interval. A shorter time sends notices for ordinary slow commands. A longer one
  // uses up more of a request's timeout before that timeout is paused.
  uint64_t busy_notice_interval_us = 100'000;
  // A busy notice expires after this time. With a shorter time, a late notice makes a busy node
  // look failed. With a longer one, a busy node that dies delays its requests for longer.
  uint64_t busy_notice_ttl_us = 500'000;
  // How long the node stays ready while a replica is out of sync or the lease is missing. It covers
  // an election and a takeover. With a longer time, an isolated node keeps its clients for longer.
  uint64_t readiness_grace_us = 2'000'000;
  // The interval at which routes are probed. A shorter one finds a relay sooner after a link
  // breaks, but sends more probes for a dead member.
  uint64_t route_probe_interval_us = 100'000;
  // A route is closed if its probes go unanswered for this long. A shorter time finds another relay
  // sooner, but a busy member may lose its route.
  uint64_t route_timeout_us = 1'000'000;

  // --- routing -----------------------------------------------------------------------------------
  // The timeout for sending one slice of merged keys. It is long because a single value may be
  // gigabytes, and a slice that always timed out would be resent forever.
  uint64_t merge_slice_timeout_us = 120'000'000;
  // The first and the longest delay before a merge retries a failed snapshot. Shorter delays burden
  // a full disk and the log. Longer ones resume the merge later.
  uint64_t merge_save_retry_us = 100'000;
  uint64_t merge_save_retry_max_us = 5'000'000;
  // A node is isolated after this long without a lease. With a shorter time, an election that needs
  // two rounds would disconnect all subscribers. With a longer one, clients wait longer in vain.
  uint64_t isolated_after_us = 3'000'000;
  // After the reply, a trace waits for the replicas for one or two periods of this length. A longer
  // period shows slower replicas, but delays the reply of TRACE while a replica is down.
  uint64_t trace_replica_wait_us = 250'000;
  // How long TRACE waits for the reports of other nodes after the reply.
  uint64_t trace_report_wait_us = 750'000;
  // The first pause between the rounds of WAIT and WAITAOF. It doubles with each round.
  uint64_t fsync_poll_interval_us = 10'000;
  // The polling interval of a command that waits until all replicas are in sync.
  uint64_t wait_poll_interval_us = 20'000;
  // The interval at which a node with blocked clients checks its leases at the primaries. A shorter
  // one recovers from a lost notification sooner, but causes more messages during long waits.
  uint64_t blocked_poll_interval_us = 1'000'000;
  // The polling interval of XREADGROUP with CLAIM. It matches Redis with the default `hz`.
  uint64_t claim_poll_interval_us = 100'000;
  // The timeout of a query to all nodes. A longer one includes slow nodes, but waits longer for a
  // dead node.
  uint64_t node_query_timeout_us = 500'000;
};

// Only the simulator changes this, and only while no client is connected.
extern Timing installed_timing;

[[nodiscard]] inline const Timing& timing() { return installed_timing; }

[[nodiscard]] inline uint64_t ticks_in(uint64_t us) { return us / timing().tick_us; }

// Returns the first relation that the durations violate, or an empty string.
[[nodiscard]] std::string_view violated_relation(const Timing& table, const Timeouts& timeouts);

}  // namespace quoris::member
