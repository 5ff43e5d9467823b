// Replicator: the fork, which divides this node's only partition when the cluster has split.
// docs/internals/rebalancing.md, "The split".
#include "base/fault_point.h"
#include "base/planted.h"
#include "cluster/data/replicator.h"
#include "cluster/topology/key_groups.h"

namespace quoris::data {

bool Replicator::is_drained() const {
  return coordinator_.open() == 0 && !order_.has_work() &&
         (hint_delivery_.hints().size() == 0 || QUORIS_PLANTED("split: a hold ignores hints"));
}

bool Replicator::is_seal_durable(Epoch epoch) const {
  const Partition& only = *partitions_.front();
  return only.entry().epoch == epoch && only.primary_role() != nullptr &&
         only.primary_role()->is_seal_durable();
}

// Compares states instead of awaiting the split's entry, which a Raft snapshot may skip.
bool Replicator::is_fork_due(const topology::ClusterMap& map) const {
  return count() < context_.capacity() && map.partitions.size() == context_.capacity();
}

bool Replicator::try_fork(const topology::ClusterMap& map) {
  Partition& parent = *partitions_.front();
  // The staged batches of a committed installation name partition 0 for all keys.
  if (parent.replica().is_installing() && !QUORIS_PLANTED("fork: an installation spans the fork")) {
    QUORIS_REACHED("data: a fork waits for an installation");
    if (context_.map().members.empty()) {
      // Frames and tombstones need the members. With version 0, no frame is handled yet.
      topology::ClusterMap members = map;
      members.version = LogIndex{0};
      members.partitions.resize(count());
      context_.set_map(members);
    }
    return false;
  }
  QUORIS_REACHED("data: a replica forks");
  if (context_.parts().before_fork) context_.parts().before_fork();
  if (QUORIS_PLANTED("fork: the map takes effect before the fork")) {
    parent.enter(map.partitions.front(), context_.parts().boot);
  }
  parent.end_for_fork();
  local_reads_.note_all_changed();
  fork_replica(topology::key_layout_in(map));
  invalidations_.lose_track();
  return true;
}

// One batch of the log holds all of this, so that a crash leaves either one partition or all.
void Replicator::fork_replica(const KeyLayout& keys) {
  ReplicaStore& replica_store = context_.replica_store();
  replica_store.begin();
  replica_store.split(keys, context_.now_ms());
  context_.on_fork();
  add_partitions();
  if (QUORIS_PLANTED("fork: keys and states are separate batches")) {
    replica_store.end();
    replica_store.begin();
  }
  for (uint16_t i = 0; i < count(); ++i) {
    if (i > 0) partitions_[i]->fork_from(*partitions_.front());
    replica_store.keep(PartitionIndex{i}, partitions_[i]->replica().state(), context_.now_ms());
  }
  hint_delivery_.fork();
  replica_store.end();
}

// These requests were routed to partition 0, which no longer has all their keys.
void Replicator::end_requests_at_fork() {
  order_.on_fork();
  if (!QUORIS_PLANTED("fork: open requests are sent again")) coordinator_.end_all();
  order_.advance();
}

}  // namespace quoris::data
