#include "cluster/member/replica_recovery.h"

#include <utility>

#include "base/planted.h"
#include "cluster/data/replica/replica_store.h"
#include "cluster/topology/node_numbers.h"

namespace quoris::member {

using persistence::Awaited;

void ReplicaRecovery::watch(persistence::Recovery::Options& recovery, const store::Store& store) {
  recovery.imposing = data::state_db_of(capacity_);
  recovery.is_hidden = [layout = store::PartitionLayout(PartitionCapacity{capacity_})](DbIndex db) {
    return layout.is_records(db);
  };
  recovery.on_batch = [this, &store](std::span<const store::Mutation> batch) {
    state_scanner_.on_batch(batch);
    tombstones_.set_partitions(raw(store.partitions()));
    tombstones_.on_batch(batch);
  };
}

RecoveredReplicas ReplicaRecovery::take(const persistence::DataDirectory& directory,
                                        const persistence::Recovery::Report& report,
                                        BootNumber boot) {
  const persistence::Identity& identity = directory.identity();
  const bool is_first_life = topology::start_count(boot) <= 1 || !directory.has_served();
  const bool was_unlogged = directory.was_unlogged();
  // Whole epochs may be missing if the last process ran without a log, or crashed during its start
  // before it could record such a gap.
  const bool may_lack_epochs = was_unlogged || identity.awaited == Awaited::starting;
  const bool lost_power = directory.last_end() == persistence::LastEnd::cache_lost &&
                          identity.awaited != Awaited::synced;
  // Without an end mark, a torn write looks the same as a file that has lost its end.
  const bool is_unmarked = report.tail == persistence::LogTail::unknown ||
                           QUORIS_PLANTED("files: a torn write counts as a loss");
  const bool may_lack_tail =
      is_unmarked ? report.log.torn_bytes > 0 : report.tail != persistence::LogTail::complete;

  RecoveredReplicas found{.replica_states = state_scanner_.replica_states(),
                          .committed = state_scanner_.committed(),
                          .tombstones = std::move(tombstones_)};
  if (is_first_life) return found;
  // Repairing a log may drop changes anywhere, so the replicas' positions are no longer valid.
  found.is_forgotten = report.log.follows_repair || !state_scanner_.has_states();
  found.is_truncated = may_lack_epochs || lost_power || may_lack_tail;
  found.was_unlogged = was_unlogged;
  return found;
}

}  // namespace quoris::member
