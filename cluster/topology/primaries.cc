#include "cluster/topology/primaries.h"

#include <algorithm>
#include <iterator>
#include <tuple>

#include "base/planted.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/primary_rack.h"

namespace quoris::topology {

namespace {

std::vector<NodeNumber> candidates(const Partition& partition, Among among) {
  switch (among) {
    case Among::replicas:
      return partition.replicas;
    case Among::future:
      return partition.future;
    case Among::all:
      break;
  }
  std::vector<NodeNumber> all;
  std::ranges::set_union(partition.replicas, partition.future, std::back_inserter(all));
  return all;
}

class Chooser {
 public:
  Chooser(const ClusterMap& map, const IndexStates& indexes)
      : map_(map), indexes_(indexes), counts_(kNodeNumberMax + 1), weights_(kNodeNumberMax + 1) {
    for (const Member& member : map.members) weights_[raw(member.number)] = weight_of(map, member);
    for (const Partition& partition : map.partitions) ++counts_[raw(partition.primary.node)];
  }

  // kNoNode: there is nobody.
  NodeNumber choose(const PrimaryChoice& choice, Among among) {
    const Partition& partition = *map_.find(choice.partition);
    const NodeNumber present = partition.primary.node;
    const std::vector<NodeNumber> nodes = candidates(partition, among);
    if (contains(nodes, present) && can_be_primary(map_, present)) return present;
    NodeNumber best = kNoNode;
    for (const NodeNumber node : nodes) {
      if (!can_be_primary(map_, node)) continue;
      if (best == kNoNode || is_better(choice, node, best)) best = node;
    }
    if (best != kNoNode) {
      --counts_[raw(present)];
      ++counts_[raw(best)];
    }
    return best;
  }

 private:
  // REQUIRES: both are members.
  [[nodiscard]] bool is_better(const PrimaryChoice& choice, NodeNumber a, NodeNumber b) const {
    const auto defects = [&](NodeNumber node) {
      const bool is_synced = std::ranges::find(choice.synced, node) != choice.synced.end();
      const bool is_replica = contains(map_.find(choice.partition)->replicas, node);
      const bool is_up = map_.find(node)->state == MemberState::up;
      const bool is_ranked = indexes_ && !QUORIS_PLANTED("search: indexes don't rank primaries");
      return std::tuple(!is_synced, !is_replica, is_degraded(map_, node), !is_up,
                        is_ranked ? indexes_(node) : IndexState::current,
                        !contains(preferred_, node));
    };
    if (defects(a) != defects(b)) return defects(a) < defects(b);
    const uint64_t of_a = uint64_t{counts_[raw(a)]} * weights_[raw(b)];
    const uint64_t of_b = uint64_t{counts_[raw(b)]} * weights_[raw(a)];
    return of_a != of_b ? of_a < of_b : a < b;
  }

  const ClusterMap& map_;
  const IndexStates& indexes_;
  const std::vector<NodeNumber> preferred_ = preferred_primaries(map_);
  std::vector<uint32_t> counts_;  // primacies, by number
  std::vector<uint8_t> weights_;  // the same
};

}  // namespace

std::vector<PartitionIndex> without_primary(const ClusterMap& map) {
  std::vector<PartitionIndex> found;
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    if (!can_be_primary(map, map.partitions[i].primary.node)) {
      found.push_back(static_cast<PartitionIndex>(i));
    }
  }
  return found;
}

std::vector<PrimaryStep> choose_primaries(const ClusterMap& map, Among among,
                                          std::span<const PrimaryChoice> choices,
                                          const IndexStates& indexes) {
  Chooser chooser(map, indexes);
  std::vector<PrimaryStep> steps;
  for (const PrimaryChoice& choice : choices) {
    const Partition* partition = map.find(choice.partition);
    if (partition == nullptr) continue;
    const NodeNumber primary = chooser.choose(choice, among);
    if (primary == kNoNode) continue;
    steps.push_back({.partition = choice.partition, .epoch = partition->epoch, .primary = primary});
  }
  return steps;
}

std::vector<PrimaryStep> choose_successors(const ClusterMap& map, NodeNumber giver,
                                           std::span<const NodeNumber> unfit,
                                           std::span<const PrimaryChoice> choices,
                                           const IndexStates& indexes) {
  ClusterMap others = map;
  for (Member& member : others.members) {
    const bool is_unfit = std::ranges::find(unfit, member.number) != unfit.end();
    if (member.number == giver || is_unfit) member.state = MemberState::stale;
  }
  std::vector<PrimaryChoice> possible(choices.begin(), choices.end());
  for (PrimaryChoice& choice : possible) {
    const Partition* partition = map.find(choice.partition);
    std::erase_if(choice.synced, [&](NodeNumber node) {
      const bool is_copy = partition != nullptr && (contains(partition->replicas, node) ||
                                                    contains(partition->future, node));
      return !is_copy || !can_be_primary(others, node);
    });
  }
  std::erase_if(possible, [](const PrimaryChoice& choice) { return choice.synced.empty(); });
  return choose_primaries(others, Among::all, possible, indexes);
}

}  // namespace quoris::topology
