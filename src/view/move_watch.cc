#include "view/move_watch.h"

#include <algorithm>
#include <utility>

#include "base/units.h"
#include "cluster/member/member.h"
#include "cluster/topology/operator_settings.h"
#include "view/keyspace_figures.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

// A cheap check that avoids planning, which takes milliseconds, on every NODES and INFO.
bool may_be_moving(const topology::ClusterMap& map) {
  return topology::are_moves_paused(map) || topology::moves_per_second(map) > 0 ||
         std::ranges::any_of(map.members, &topology::Member::departs) ||
         std::ranges::any_of(map.partitions, &topology::Partition::is_moving);
}

uint64_t layout_stamp_of(const topology::ClusterMap& map) {
  uint64_t stamp = 0;
  for (const topology::Member& member : map.members) stamp += raw(member.changed);
  for (const topology::Partition& partition : map.partitions) stamp += raw(partition.epoch);
  return stamp;
}

}  // namespace

void MoveWatch::refresh() {
  const topology::ClusterMap& map = cluster_.map();
  if (map.version == seen_) return;
  seen_ = map.version;
  const uint64_t now_us = node_.runtime.env().clock.monotonic_ns() / kNsPerUs;
  progress_.on_map(map, now_us, keys_per_replica());
  const uint64_t stamp = layout_stamp_of(map);
  if (std::exchange(layout_stamp_, stamp) != stamp) changed_us_ = now_us;
}

uint64_t MoveWatch::unchanged_us() const {
  if (layout_stamp_of(cluster_.map()) != layout_stamp_) return 0;
  return node_.runtime.env().clock.monotonic_ns() / kNsPerUs - changed_us_;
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
