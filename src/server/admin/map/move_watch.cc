#include "server/admin/map/move_watch.h"

#include <algorithm>

#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/operator_settings.h"
#include "server/admin/modules.h"
#include "server/admin/monitoring/keyspace_figures.h"

namespace quoris::server {
namespace {

// A cheap check that avoids planning, which takes milliseconds, on every NODES and INFO.
bool may_be_moving(const topology::ClusterMap& map) {
  return topology::are_moves_paused(map) || topology::moves_per_second(map) > 0 ||
         std::ranges::any_of(map.members, &topology::Member::departs) ||
         std::ranges::any_of(map.partitions, &topology::Partition::is_moving);
}

}  // namespace

void MoveWatch::refresh() {
  const topology::ClusterMap& map = cluster_.map();
  if (map.version == seen_) return;
  seen_ = map.version;
  progress_.on_map(map, node_.runtime.env().clock.monotonic_ns() / kNsPerUs, keys_per_replica());
}

const topology::Plan& MoveWatch::plan() {
  const topology::ClusterMap& map = cluster_.map();
  if (planned_ != map.version) plan_ = topology::make_plan(map);
  planned_ = map.version;
  return plan_;
}

topology::MoveStats MoveWatch::stats() {
  const topology::ClusterMap& map = cluster_.map();
  const bool is_needed = planned_ == map.version || may_be_moving(map);
  return progress_.figures(map, is_needed ? plan() : topology::Plan(), keys_per_replica());
}

topology::MoveStats MoveWatch::forecast(const topology::ClusterMap& map,
                                        const topology::Plan& plan) const {
  const size_t parts = map.partitions.size() / cluster_.map().partitions.size();  // by a split
  return progress_.forecast(map, plan, keys_per_replica() / parts);
}

uint64_t MoveWatch::keys_per_replica() const {
  uint64_t keys = 0;
  uint64_t replicas = 0;
  for (const topology::Member& member : cluster_.map().members) {
    const bool is_here = member.number == cluster_.number();
    keys += is_here ? held_keys(node_) : cluster_.details(member.number).keys.value_or(0);
  }
  for (const topology::Partition& partition : cluster_.map().partitions) {
    replicas += partition.replicas.size();
  }
  return replicas == 0 ? 0 : keys / replicas;
}

}  // namespace quoris::server
