#include "cluster/member/requests.h"

#include <utility>

#include "base/fault_point.h"
#include "cluster/data/replicator.h"
#include "persistence/mutation_codec.h"

namespace quoris::member {

void Requests::submit(Command&& command, Ended&& ended) {
  replicator_.submit(std::move(command), std::move(ended));
}

void Requests::forget(uint64_t connection, bool drops_reads) {
  replicator_.connection_order().forget(connection);
  if (drops_reads) replicator_.coordinator().abandon_reads(connection);
}

void Requests::give_up_lane(PartitionIndex partition, uint64_t connection) {
  replicator_.coordinator().give_up_lane(partition, connection);
}

// --- the order of a connection -------------------------------------------------------------------

bool Requests::may_start(uint64_t connection, const OrderedWork& work) {
  return replicator_.connection_order().may_start(connection, work);
}

void Requests::await(uint64_t connection, const OrderedWork& work, std::function<void()> wake) {
  replicator_.connection_order().await(connection, work, std::move(wake));
}

Ticket Requests::open(uint64_t connection, const OrderedWork& work, Ended&& resume) {
  return replicator_.connection_order().open(connection, work, std::move(resume));
}

void Requests::note_answered(Ticket split_read) {
  replicator_.connection_order().note_answered(split_read);
}

void Requests::close(Ticket ticket) { replicator_.connection_order().close(ticket); }

void Requests::resume_lane(uint64_t connection, bool may_run) {
  replicator_.connection_order().resume_lane(connection, may_run);
}

void Requests::fail_held(uint64_t connection, Held which) {
  replicator_.connection_order().fail_held(connection, which);
}

bool Requests::would_overtake(PartitionIndex partition, uint64_t connection, bool writes_only) {
  return !may_start(connection, {.kind = Work::hint, .partition = partition}) ||
         replicator_.coordinator().has_open_command(partition, connection, writes_only);
}

void Requests::note_hint(PartitionIndex partition, uint64_t connection) {
  replicator_.coordinator().give_up_reads(partition, connection);
  replicator_.connection_order().note_unsettled(connection, partition, WriteRank::none);
}

// --- primaries -----------------------------------------------------------------------------------

bool Requests::is_silent(PartitionIndex partition) const {
  return replicator_.is_silent(partition);
}

bool Requests::may_batch_reads() const { return replicator_.may_batch_reads(); }

bool Requests::is_primary(PartitionIndex partition) const {
  return replicator_.is_primary(partition);
}

Epoch Requests::epoch_of(PartitionIndex partition) const {
  return replicator_.partition(partition).entry().epoch;
}

void Requests::prefetch(std::span<const PartitionIndex> partitions) const {
  replicator_.prefetcher().for_partitions(partitions);
}

// --- the local fast path -------------------------------------------------------------------------

std::optional<LocalRun> Requests::begin_run(const OrderedWork& work, uint64_t connection,
                                            Level read, Level write, bool is_read) {
  if (QUORIS_FAULT_POINT("member: a local command is forwarded")) return std::nullopt;
  if (!is_primary(work.partition) || !may_start(connection, work)) return std::nullopt;
  return replicator_.local_runs().begin_run(work.partition, connection, read, write, is_read);
}

bool Requests::is_settled(PartitionIndex partition, const LocalRun& run, uint64_t now_us) {
  return replicator_.local_runs().is_settled(partition, run, now_us);
}

void Requests::settle_later(Command&& command, const LocalRun& run, Ended&& ended) {
  replicator_.local_runs().settle_later(std::move(command), run, std::move(ended));
}

std::optional<LocalRun> Requests::run_woken(const Command& command, std::string& reply) {
  return replicator_.local_runs().run_woken(command, reply);
}

bool Requests::is_behind_request(PartitionIndex partition, uint64_t connection) {
  return replicator_.local_runs().is_behind_request(partition, connection);
}

// --- segments ------------------------------------------------------------------------------------

LocalRun Requests::continue_run(PartitionIndex partition, Level read, Level write, bool is_read) {
  return replicator_.local_runs().continue_run(partition, read, write, is_read);
}

uint64_t Requests::awaited_by(PartitionIndex partition, std::span<const std::string_view> keys) {
  return replicator_.local_reads().awaited_by(partition, keys);
}

RunResult Requests::result_of(PartitionIndex partition, const LocalRun& run) {
  return replicator_.local_runs().result_of(partition, run);
}

void Requests::settle_segment(Command&& summary, Segment& segment, const RunResult& result,
                              Ended&& ended) {
  replicator_.local_runs().settle_segment(std::move(summary), segment, result, std::move(ended));
}

// --- reads from this node's replicas -------------------------------------------------------------

ReadRole Requests::read_role(PartitionIndex partition) const {
  return replicator_.local_reads().role(partition);
}

bool Requests::prefetch_read(PartitionIndex partition) const {
  if (read_role(partition) == ReadRole::none) return false;
  replicator_.local_reads().prefetch(partition);
  return true;
}

ReadBarrier Requests::open_barrier() { return replicator_.local_reads().open_barrier(); }

ReadDecision Requests::check_read(const LocalRead& read, const ReadBarrier* barrier) {
  return replicator_.local_reads().check(read, barrier);
}

HeldRead Requests::hold_read(PartitionIndex partition) const {
  return replicator_.local_reads().hold(partition);
}

ReadDecision Requests::check_held(const HeldRead& read) {
  return replicator_.local_reads().check(read);
}

bool Requests::is_barrier_pending(PartitionIndex partition, uint64_t round) const {
  return replicator_.local_reads().is_pending(partition, round);
}

uint64_t Requests::barrier_events() const { return replicator_.local_reads().events(); }

bool Requests::has_unlogged_changes() const { return replicator_.has_unlogged_changes(); }

bool Requests::wants_access(PartitionIndex partition) {
  return replicator_.access_sync().begin_read(partition);
}

void Requests::note_access(PartitionIndex partition, DbIndex number, std::string_view key,
                           uint32_t access) {
  replicator_.access_sync().note_read(partition, number, key, access);
}

uint64_t Requests::mark_changes() {
  replicator_.recent_changes().watch();
  return replicator_.recent_changes().mark();
}

bool Requests::has_changed(std::span<const std::string_view> keys, uint64_t mark) const {
  return replicator_.recent_changes().has_changed(keys, mark);
}

// --- transactions across partitions --------------------------------------------------------------

bool Requests::is_redirected(uint64_t script) const {
  return replicator_.connection_order().is_redirected(script);
}

bool Requests::has_returned(uint64_t script) const {
  return replicator_.connection_order().has_returned(script);
}

void Requests::note_sequenced(uint64_t script, bool has_stayed) {
  replicator_.connection_order().note_sequenced(script, has_stayed);
}

void Requests::note_redirected(uint64_t script) {
  replicator_.local_runs().note_redirected(script);
}

BatchId Requests::newest_committed() const { return replicator_.records().newest_committed(); }

void Requests::note_committed(BatchId batch) { replicator_.records().note_committed(batch); }

bool Requests::is_transaction(const Command& command) const {
  return replicator_.connection_order().is_for_sequencer(command);
}

size_t Requests::transient_memory() const { return replicator_.records().transient_memory(); }

bool Requests::kill_reruns() { return replicator_.sequencer().kill_reruns(); }

void Requests::pause_sequencer(uint64_t duration_us) { replicator_.sequencer().pause(duration_us); }

BatchId Requests::newest_applied(PartitionIndex partition) const {
  return replicator_.records().summary(partition).applied;
}

std::vector<store::Mutation> Requests::prepared_writes(PartitionIndex partition) {
  const data::Records& records = replicator_.records();
  if (!records.summary(partition).is_prepared) return {};
  std::vector<store::Mutation> mutations;
  // A corrupt record is never applied.
  if (!persistence::decode_batches(records.prepared_mutations(partition).value_or(""), mutations)) {
    return {};
  }
  return mutations;
}

bool Requests::is_locked(PartitionIndex partition, std::string_view key) const {
  const data::PartitionLocks* const locks = replicator_.partition(partition).locks();
  return locks != nullptr && locks->covers(key);
}

// --- hinted handoff ------------------------------------------------------------------------------

bool Requests::may_store_hints() const { return replicator_.hint_delivery().may_take(); }

DbIndex Requests::hint_database(DbIndex number) const {
  return replicator_.hint_delivery().database(number);
}

bool Requests::has_hint(DbIndex number, std::string_view key) const {
  return replicator_.hint_delivery().hints().has(number, key);
}

void Requests::add_delete_hint(DbIndex number, std::string_view key, Removed ended) {
  replicator_.hint_delivery().remove(key, std::move(ended), number);
}

// --- client-side caching -------------------------------------------------------------------------

void Requests::subscribe_to_invalidations(bool is_on) {
  replicator_.invalidations().subscribe(is_on);
}

bool Requests::is_notified_by(NodeNumber node) const {
  return replicator_.invalidations().is_notified_by(node);
}

bool Requests::is_notified_by_all() const {
  return replicator_.invalidations().is_notified_by_all();
}

}  // namespace quoris::member
