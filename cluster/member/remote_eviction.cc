#include "cluster/member/remote_eviction.h"

#include "cluster/data/remote_eviction.h"

namespace quoris::member {

void RemoteEviction::note_excess(uint64_t bytes, const store::ColdSampler& sampler) {
  remote_eviction_.note_excess(bytes, sampler);
}

void RemoteEviction::note_unevictable_excess(uint64_t bytes) {
  remote_eviction_.note_unevictable_excess(bytes);
}

void RemoteEviction::note_own_stuck() { remote_eviction_.note_own_stuck(); }

uint64_t RemoteEviction::own_share() const { return remote_eviction_.own_share(); }

bool RemoteEviction::awaits_others() const { return remote_eviction_.awaits_others(); }

void RemoteEviction::announce_stuck() { remote_eviction_.announce_stuck(); }

std::optional<NodeNumber> RemoteEviction::next_full() const { return remote_eviction_.next_full(); }

bool RemoteEviction::is_replicated_at(NodeNumber node, PartitionIndex partition) const {
  return remote_eviction_.is_replicated_at(node, partition);
}

void RemoteEviction::note_stuck(NodeNumber node, bool has_policy) {
  remote_eviction_.note_stuck(node, has_policy);
}

void RemoteEviction::answer() { remote_eviction_.answer(); }

bool RemoteEviction::may_grow(PartitionIndex partition) const {
  return remote_eviction_.may_grow(partition);
}

void RemoteEviction::note_evicted(PartitionIndex partition, uint64_t bytes) {
  remote_eviction_.note_evicted(partition, bytes);
}

}  // namespace quoris::member
