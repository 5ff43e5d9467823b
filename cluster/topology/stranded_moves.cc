#include "cluster/topology/stranded_moves.h"

#include <algorithm>
#include <utility>

#include "cluster/topology/departures.h"

namespace quoris::topology {

namespace {

bool is_stranded(const ClusterMap& map, const Partition& partition) {
  return partition.is_moving() && std::ranges::all_of(partition.replicas, [&map](NodeNumber node) {
           const Member* member = map.find(node);
           return member == nullptr || is_given_up(map, *member);
         });
}

}  // namespace

std::vector<NodeNumber> awaited_replicas(const ClusterMap& map, const Partition& partition) {
  std::vector<NodeNumber> awaited = partition.future;
  if (!is_stranded(map, partition)) return awaited;
  std::erase_if(awaited, [&map](NodeNumber node) {
    const Member* member = map.find(node);
    return member == nullptr || is_removed(map, *member);
  });
  return awaited;
}

std::vector<MapChange> end_stranded_moves(const ClusterMap& map) {
  CancelMoves cancels;
  SwitchMoves switches;
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    const Partition& partition = map.partitions[i];
    if (!is_stranded(map, partition) || !awaited_replicas(map, partition).empty()) continue;
    // Only the present primary may be named while it is down, so the side that contains it stays.
    const NodeNumber primary = partition.primary.node;
    auto& steps = contains(partition.replicas, primary) ? cancels.steps : switches.steps;
    steps.push_back({.partition = static_cast<PartitionIndex>(i),
                     .epoch = partition.epoch,
                     .primary = primary});
  }
  std::vector<MapChange> changes;
  if (!cancels.steps.empty()) changes.emplace_back(std::move(cancels));
  if (!switches.steps.empty()) changes.emplace_back(std::move(switches));
  return changes;
}

}  // namespace quoris::topology
