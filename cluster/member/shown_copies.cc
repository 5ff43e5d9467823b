// What Replication shows of the copies, here and at other nodes, and how they are compared.
#include "base/units.h"
#include "cluster/data/replicator.h"
#include "cluster/member/replication.h"
#include "cluster/member/routes.h"

namespace quoris::member {

CopyHere Replication::copy(PartitionIndex partition) const {
  const data::Partition& here = replicator_->partition(partition);
  return {.entry = here.entry(),
          .is_led = here.is_led_here(),
          .is_whole = here.copy().mark().is_whole(),
          .is_in_line = here.copy().is_in_line(),
          .place = here.copy().mark().place};
}

std::optional<uint64_t> Replication::lag_of(PartitionIndex partition, NodeNumber node) const {
  return replicator_->partition(partition).leadership().progress().lag_of(node);
}

bool Replication::has_all_copies(PartitionIndex partition) const {
  return replicator_->partition(partition).leadership().progress().has_all_copies();
}

size_t Replication::good_replicas(PartitionIndex partition, uint64_t lag_max_us) const {
  return replicator_->partition(partition).leadership().good_replicas(lag_max_us);
}

bool Replication::is_ready() const {
  return readiness_.is_ready(parts_.env.clock.monotonic_ns() / kNsPerUs);
}

bool Replication::has_heard(NodeNumber node) const { return replicator_->peers().has_heard(node); }

ShownCopies Replication::shown() const {
  data::Offers& offers = replicator_->offers();
  return {.total = replicator_->total(),
          .walks = replicator_->walks(),
          .reads_agreed = replicator_->coordinator().agreed(),
          .memory = replicator_->memory(),
          .backlog_bytes = replicator_->backlog_bytes(),
          .may_owe = offers.may_take(),
          .owed_writes = offers.owed().size(),
          .lost_writes = offers.conflicts().total(),
          .removals = offers.removals().size(),
          .is_comparing_paused = replicator_->is_comparing_paused()};
}

std::vector<Followers> Replication::followers() const { return replicator_->followers(); }

std::vector<std::pair<NodeNumber, NodeNumber>> Replication::routes() const {
  return routes_->all();
}

Conflicts& Replication::conflicts() { return replicator_->offers().conflicts(); }

void Replication::compare_every(uint64_t us) {
  compare_every_us_ = us;
  if (replicator_ != nullptr) replicator_->compare_every(us);
}

void Replication::pause_comparing(bool is_paused) { replicator_->pause_comparing(is_paused); }

size_t Replication::compare_copies(PartitionIndex partition) {
  return replicator_->compare_copies(partition);
}

}  // namespace quoris::member
