#include "server/admin/sentinel/member_offsets.h"

#include <algorithm>
#include <vector>

#include "base/units.h"
#include "cluster/member/member.h"
#include "server/admin/modules.h"
#include "server/interop/journal/journal_client.h"
#include "server/routing/shared_data.h"

namespace quoris::server {

uint64_t own_member_offset(Modules& node) {
  const store::JournalStatus journal = node.journal.last_status();
  if (journal.is_on() || node.shared_data == nullptr) return journal.end;
  uint64_t changes = 0;
  for (uint16_t i = 0; i < node.runtime.partitions(); ++i) {
    changes += node.shared_data->replication().position(PartitionIndex{i}).count;
  }
  return changes;
}

MemberOffsets member_offsets(Modules& node) {
  const member::Member& cluster = *node.runtime.cluster();
  const uint64_t own = own_member_offset(node);
  MemberOffsets offsets;
  offsets[cluster.number()].offset = own;
  if (node.shared_data == nullptr) return offsets;
  const auto is_own = [&cluster](const topology::Partition& partition) {
    return partition.primary.node == cluster.number();
  };
  if (std::ranges::none_of(cluster.map().partitions, is_own)) return offsets;
  for (const topology::Member& one : cluster.map().members) offsets[one.number].offset = own;
  const bool counts_bytes = node.journal.last_status().is_on();
  for (const member::PeerProgress& peer : node.shared_data->replication().peer_progress()) {
    if (peer.lag == 0 && peer.in_sync == peer.replicas) continue;
    const uint64_t behind = std::max<uint64_t>({1, peer.lag, counts_bytes ? peer.lag_bytes : 0});
    offsets[peer.node] = {.offset = own - std::min(own, behind),
                          .lag_s = peer.lag_us / kUsPerSecond};
  }
  return offsets;
}

}  // namespace quoris::server
