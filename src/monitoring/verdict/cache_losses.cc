#include "monitoring/verdict/cache_losses.h"

#include "base/planted.h"
#include "cluster/member/member.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/losses.h"
#include "view/node_view.h"

namespace quoris::server {

bool tolerates_loss(const SettingValues& values) {
  return values.on_data_loss != OnDataLoss::wait && evicts_any_key(values.maxmemory_policy) &&
         !QUORIS_PLANTED("loss: a cache waits for consent");
}

void CacheLosses::tick(NodeView& node, uint64_t now_ns) {
  member::Member* const cluster = node.runtime.cluster();
  if (cluster == nullptr || is_proposing_ || !tolerates_loss(node.runtime.values())) return;
  if (!cluster->has_lease() || cluster->leader() != cluster->number()) return;
  const std::optional<topology::MapChange> change = next_change(cluster->map(), now_ns);
  if (!change || node.runtime.is_stopping()) return;
  is_proposing_ = true;
  cluster->propose(*change,
                   [this](const member::ProposalResult& /*result*/) { is_proposing_ = false; });
}

std::optional<topology::MapChange> CacheLosses::next_change(const topology::ClusterMap& map,
                                                            uint64_t now_ns) {
  for (const topology::Member& member : map.members) {
    if (auto mark = mark_abandoned(map, member)) return mark;
  }
  const topology::UnacknowledgedLosses losses = unacknowledged_losses(map);
  if (losses.epoch_sum != epoch_sum_) expires_ns_ = now_ns + kNoticeNs;
  epoch_sum_ = losses.epoch_sum;
  if (losses.partitions == 0 || now_ns < expires_ns_) return std::nullopt;
  return acknowledge_losses(map);
}

}  // namespace quoris::server
