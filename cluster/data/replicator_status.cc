// Replicator: the summary of its partitions that a primary gossips.
#include <algorithm>

#include "cluster/data/replicator.h"

namespace quoris::data {

Replicator::Behind Replicator::behind() const {
  Behind status{.map = map_.version};
  for (const auto& partition : partitions_) {
    if (partition->is_behind()) ++status.partitions;
    const Leadership* primary = partition->primary_role();
    if (primary == nullptr) continue;
    const auto spare = static_cast<uint32_t>(primary->spare_replicas());
    status.spare_replicas = std::min(spare, status.spare_replicas.value_or(spare));
    if (primary->is_held_by_damage()) status.has_damaged_replicas = true;
  }
  return status;
}

}  // namespace quoris::data
