#include "cluster/member/relief.h"

#include "cluster/data/relief.h"

namespace quoris::member {

void Relief::note_excess(uint64_t bytes) { relief_.note_excess(bytes); }

uint64_t Relief::own_share() const { return relief_.own_share(); }

bool Relief::awaits_others() const { return relief_.awaits_others(); }

void Relief::tell_stuck() { relief_.tell_stuck(); }

std::optional<NodeNumber> Relief::next_full() const { return relief_.next_full(); }

bool Relief::is_copied_at(NodeNumber node, PartitionIndex partition) const {
  return relief_.is_copied_at(node, partition);
}

void Relief::note_stuck(NodeNumber node) { relief_.note_stuck(node); }

void Relief::answer() { relief_.answer(); }

bool Relief::may_grow(PartitionIndex partition) const { return relief_.may_grow(partition); }

void Relief::note_evicted(PartitionIndex partition, uint64_t bytes) {
  relief_.note_evicted(partition, bytes);
}

}  // namespace quoris::member
