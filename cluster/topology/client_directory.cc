#include "cluster/topology/client_directory.h"

#include "cluster/topology/degraded.h"
#include "cluster/topology/tls_ports.h"

namespace quoris::topology {

NodeNumber ClientDirectory::master_of(PartitionIndex index) const {
  const Partition& partition = map_->partitions[raw(index)];
  const NodeNumber primary = partition.primary.node;
  if (!own_ports_ || primary == self_) return primary;
  const Member* const member = map_->find(primary);
  if (member == nullptr || master_port(*member) != 0) return primary;
  // A replica is the first choice. The search starts at the partition's index to spread the load.
  for (size_t i = 0; i < partition.replicas.size(); ++i) {
    const NodeNumber replica = partition.replicas[(raw(index) + i) % partition.replicas.size()];
    if (can_be_proxy(map_->find(replica))) return replica;
  }
  for (size_t i = 0; i < map_->members.size(); ++i) {
    const Member& other = map_->members[(raw(index) + i) % map_->members.size()];
    if (can_be_proxy(&other)) return other.number;
  }
  return self_;
}

uint16_t ClientDirectory::master_port(const Member& member) const {
  if (!own_ports_) return client_port(*map_, member, is_tls_);
  const SlotsPorts ports = ports_of(member);
  return is_tls_ ? ports.tls_master : ports.master;
}

uint16_t ClientDirectory::replica_port(const Member& member) const {
  if (!own_ports_ || !can_be_proxy(&member) || is_degraded(*map_, member.number)) return 0;
  const SlotsPorts ports = ports_of(member);
  return is_tls_ ? ports.tls_replica : ports.replica;
}

SlotsPorts ClientDirectory::ports_of(const Member& member) const {
  return own_ports_ && member.number == self_ ? *own_ports_ : slots_ports_of(*map_, member);
}

bool ClientDirectory::can_be_proxy(const Member* member) const {
  return member != nullptr && member->state == MemberState::up && master_port(*member) != 0;
}

}  // namespace quoris::topology
