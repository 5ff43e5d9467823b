#include "cluster/member/readiness.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "cluster/data/replicator.h"
#include "cluster/topology/formation.h"

namespace quoris::member {

namespace {

bool has_majority_alive(const topology::ClusterMap& map, const topology::Partition& partition) {
  const auto alive = std::ranges::count_if(partition.replicas, [&map](NodeNumber node) {
    return map.find(node)->state != topology::MemberState::down;
  });
  return static_cast<size_t>(alive) > partition.replicas.size() / 2;
}

// Returns true if the replica counts as ready: it is in sync, or is complete in a partition that
// has lost its majority. That loss must not make a node unready, as it serves other partitions.
bool is_in_place(const topology::ClusterMap& map, const topology::Partition& partition,
                 const data::Replica& replica) {
  return replica.is_in_sync() ||
         (replica.state().is_complete() && !has_majority_alive(map, partition));
}

}  // namespace

void Readiness::update(const topology::ClusterMap& map, NodeNumber self,
                       const data::Replicator& replicator, uint64_t grace_until_us) {
  if (!has_received_replicas_ && std::exchange(planned_, map.version) != map.version) {
    has_received_replicas_ = !topology::contains(topology::members_awaiting_replicas(map), self) ||
                             QUORIS_PLANTED("member: a node is ready before its replicas arrive");
  }
  if (!has_received_replicas_) return;
  const auto is_available = [&map](const auto& each) { return has_majority_alive(map, each); };
  if (std::ranges::none_of(map.partitions, is_available) &&
      !QUORIS_PLANTED("member: a node is ready although no key is available")) {
    return;
  }
  good_until_us_.resize(map.partitions.size());
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    const topology::Partition& partition = map.partitions[i];
    const data::Replica& replica = replicator.partition(static_cast<PartitionIndex>(i)).replica();
    if (!topology::contains(partition.replicas, self) || is_in_place(map, partition, replica)) {
      good_until_us_[i] = grace_until_us;
    }
  }
  ready_until_us_ = std::ranges::min(good_until_us_);
}

}  // namespace quoris::member
