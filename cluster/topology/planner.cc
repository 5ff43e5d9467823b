#include "cluster/topology/planner.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "cluster/topology/balance.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/degraded.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/healing.h"
#include "cluster/topology/placement.h"
#include "cluster/topology/primaries.h"
#include "cluster/topology/primary_rack.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"

namespace quoris::topology {

namespace {

// Chooses the primary of each partition, given where its copies are to be.
class PrimaryPlacement {
 public:
  // Changes at most `limit` of partitions that stay where they are, but for the end of a chain.
  PrimaryPlacement(const ClusterMap& map, const Placement& placement, size_t limit)
      : map_(map),
        placement_(placement),
        limit_(limit),
        primaries_(map.partitions.size(), Placement::kNone) {
    loads_.resize(placement.nodes().size());
    size_t in_rack = 0;
    for (size_t partition = 0; partition < primaries_.size(); ++partition) {
      if (has_preferred_holder(partition)) ++in_rack;
    }
    take_shares(true, in_rack);
    take_shares(false, primaries_.size() - in_rack);
    take_table();
    for (size_t partition = 0; partition < primaries_.size(); ++partition) {
      if (has_lost_primary(partition)) choose(partition);
    }
    follow_primary_rack();
    balance_loads();
  }

  // kNoNode: there is nobody.
  [[nodiscard]] NodeNumber of(size_t partition) const {
    const size_t node = primaries_[partition];
    return node != Placement::kNone ? placement_.nodes()[node].number : kNoNode;
  }

 private:
  [[nodiscard]] bool takes_primaries(size_t index) const {
    const Placement::Node& node = placement_.nodes()[index];
    return node.takes && !is_degraded(map_, node.number);
  }

  [[nodiscard]] bool is_preferred(size_t node) const {
    return contains(preferred_, placement_.nodes()[node].number);
  }

  [[nodiscard]] bool has_preferred_holder(size_t partition) const {
    return std::ranges::any_of(placement_.holders(partition), [this](size_t node) {
      return is_preferred(node) && takes_primaries(node);
    });
  }

  // Divides `partitions` among the nodes inside or outside the primary rack. A node's share is at
  // most the number of its replicas.
  void take_shares(bool are_preferred, size_t partitions) {
    std::vector<Claim> claims;
    for (size_t i = 0; i < placement_.nodes().size(); ++i) {
      const bool claims_some = is_preferred(i) == are_preferred && takes_primaries(i);
      const uint64_t high = claims_some ? placement_.loads()[i].items * kShareUnit : 0;
      claims.push_back({.weight = placement_.nodes()[i].weight, .low = 0, .high = high});
    }
    const auto shares = divide(partitions * kShareUnit, claims);
    for (size_t i = 0; i < shares.size(); ++i) {
      if (is_preferred(i) != are_preferred) continue;
      loads_[i] = {.items = 0,
                   .share = shares[i],
                   .bounds = bounds_of(shares[i], kPrimarySlack),
                   .takes = takes_primaries(i)};
    }
  }

  void take_table() {
    for (size_t partition = 0; partition < primaries_.size(); ++partition) {
      const size_t node = placement_.index_of(map_.partitions[partition].primary.node);
      if (node == Placement::kNone || !is_holder(partition, node)) continue;
      primaries_[partition] = node;
      ++loads_[node].items;
    }
  }

  // Its primary will not hold it any more. (One that is down is failover's business, not ours.)
  [[nodiscard]] bool has_lost_primary(size_t partition) const {
    return primaries_[partition] == Placement::kNone && placement_.is_changed(partition);
  }

  void choose(size_t partition) {
    size_t best = Placement::kNone;
    const bool needs_preferred = has_preferred_holder(partition);
    for (const size_t node : placement_.holders(partition)) {
      if (!loads_[node].takes || is_preferred(node) != needs_preferred) continue;
      if (best == Placement::kNone || is_less_loaded(loads_[node], loads_[best])) best = node;
    }
    if (best == Placement::kNone) return;
    primaries_[partition] = best;
    ++loads_[best].items;
  }

  void follow_primary_rack() {
    for (size_t partition = 0; partition < primaries_.size() && changed_ < limit_; ++partition) {
      const size_t present = primaries_[partition];
      if (present == Placement::kNone || !loads_[present].takes || is_preferred(present) ||
          map_.partitions[partition].is_moving() || !has_preferred_holder(partition)) {
        continue;
      }
      --loads_[present].items;
      choose(partition);
      ++changed_;
    }
  }

  void balance_loads() {
    Exchange exchange;
    exchange.items = static_cast<uint32_t>(primaries_.size());
    exchange.cost = [this](size_t from, size_t to, uint32_t partition) -> std::optional<uint64_t> {
      if (primaries_[partition] != from || !loads_[from].takes || !loads_[to].takes ||
          map_.partitions[partition].is_moving() || !is_holder(partition, to) ||
          is_preferred(from) != is_preferred(to)) {
        return std::nullopt;
      }
      // Changing the primary is free if the partition already moves.
      return placement_.is_changed(partition) ? 0 : 1;
    };
    exchange.move = [this](size_t, size_t to, uint32_t partition) {
      primaries_[partition] = to;
      ++changed_;
    };
    exchange.may_go_on = [this] { return changed_ < limit_; };
    balance(loads_, exchange);
  }

  [[nodiscard]] bool is_holder(size_t partition, size_t node) const {
    return std::ranges::binary_search(placement_.holders(partition), node);
  }

  const ClusterMap& map_;
  const Placement& placement_;
  const size_t limit_;
  const std::vector<NodeNumber> preferred_ = preferred_primaries(map_);
  size_t changed_ = 0;
  std::vector<Load> loads_;
  std::vector<size_t> primaries_;
};

// The move waits for somebody who can't come, or shouldn't. One that is to stay may be down for a
// while, but not for good.
bool is_hopeless(const ClusterMap& map, const Partition& partition) {
  return std::ranges::any_of(partition.future, [&](NodeNumber node) {
    const Member& member = *map.find(node);
    const bool is_down = member.state == MemberState::down;
    if (is_excluded(map, node)) return true;
    if (contains(partition.replicas, node)) return is_down && member.departs;
    return is_down || member.departs ||
           (is_closed(map, node) && !must_move(map, partition) &&
            !QUORIS_PLANTED("healing: a move stays with a closed receiver"));
  });
}

// `is_vain`: of a partition that moves.
template <class IsVain>
std::vector<PrimaryStep> plan_cancels(const ClusterMap& map, const IsVain& is_vain) {
  std::vector<PrimaryChoice> vain;
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    if (map.partitions[i].is_moving() && is_vain(map.partitions[i])) {
      vain.push_back({.partition = static_cast<PartitionIndex>(i), .synced = {}});
    }
  }
  return choose_primaries(map, Among::replicas, vain);
}

std::optional<SetReplicationInForce> plan_replication(const ClusterMap& map, uint8_t copies) {
  const uint8_t from = map.replication_in_force;
  size_t to = copies;
  if (copies > from) {
    for (const Partition& partition : map.partitions) {
      to = std::min({to, partition.replicas.size(), partition.settled().size()});
    }
  }
  if (to == from || to == 0) return std::nullopt;
  return SetReplicationInForce{.from = from, .to = static_cast<uint8_t>(to)};
}

std::vector<SeenMember> plan_removals(const ClusterMap& map) {
  std::vector<SeenMember> finished;
  for (const Member& member : map.members) {
    if (!member.departs || holds_replicas(map, member.number)) continue;
    if (is_vacated(map, member) && !QUORIS_PLANTED("healing: a vacated member is dropped at once"))
      continue;
    finished.push_back({.number = member.number, .boot = member.boot, .version = map.version});
  }
  return finished;
}

size_t count_moving(const ClusterMap& map) {
  return static_cast<size_t>(std::ranges::count_if(map.partitions, &Partition::is_moving));
}

void plan_steps(const ClusterMap& map, size_t at_once, Plan& plan) {
  plan.moving = count_moving(map);
  const size_t under_way = moves_under_way(map);
  const size_t room = at_once > under_way ? at_once - under_way : 0;
  const Placement placement(map, room);
  const bool do_copies_stay = plan.moving + placement.count_changed() == 0;
  const PrimaryPlacement primaries(map, placement,
                                   do_copies_stay || at_once == kAllAtOnce ? room : 0);
  plan.crowded = placement.count_crowded();
  plan.replication = plan_replication(map, placement.copies());
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    const Partition& partition = map.partitions[i];
    if (placement.is_blocked(i)) ++plan.blocked;
    if (placement.is_blocked(i) || partition.is_moving()) continue;
    const auto index = static_cast<PartitionIndex>(i);
    const NodeNumber primary = primaries.of(i);
    if (std::vector<NodeNumber> replicas = placement.numbers(i);
        placement.is_changed(i) && replicas != partition.replicas) {
      plan.moves.push_back({.partition = index,
                            .epoch = partition.epoch,
                            .replicas = std::move(replicas),
                            .primary = primary});
    } else if (primary != partition.primary.node && contains(partition.replicas, primary)) {
      plan.handovers.push_back({.partition = index, .epoch = partition.epoch, .primary = primary});
    }
  }
}

// Both ways to carry out a plan begin and end alike; `Moves` is what carries out its moves.
template <class Moves>
std::vector<MapChange> list_changes(const Plan& plan) {
  std::vector<MapChange> changes;
  if (!plan.cancels.empty()) changes.push_back(CancelMoves{.steps = plan.cancels});
  if (plan.replication) changes.push_back(*plan.replication);
  if (!plan.moves.empty()) changes.push_back(Moves{.steps = plan.moves});
  if (!plan.handovers.empty()) changes.push_back(SetPrimaries{.steps = plan.handovers});
  for (const SeenMember& member : plan.finished) changes.push_back(RemoveMember{.member = member});
  return changes;
}

}  // namespace

bool Plan::is_settled() const {
  return !replication && cancels.empty() && moves.empty() && handovers.empty() &&
         finished.empty() && moving == 0 && !awaits_split;
}

size_t moves_under_way(const ClusterMap& map) {
  const auto is_there = [&map](NodeNumber node) {
    const Member* member = map.find(node);
    return member != nullptr && member->state != MemberState::down;
  };
  return static_cast<size_t>(std::ranges::count_if(map.partitions, [&](const Partition& partition) {
    const auto there = std::ranges::count_if(partition.replicas, is_there);
    return partition.is_moving() && static_cast<size_t>(there) > partition.replicas.size() / 2;
  }));
}

Plan make_plan(const ClusterMap& map, size_t at_once) {
  Plan plan;
  if (!map.is_founded()) return plan;
  const Pins pins = valid_pins(map);
  plan.cancels = plan_cancels(map, [&](const Partition& moving) {
    const auto pin = pins.find(static_cast<PartitionIndex>(&moving - map.partitions.data()));
    return is_hopeless(map, moving) || (pin != pins.end() && pin->second != moving.future);
  });
  plan.finished = plan_removals(map);
  plan_steps(map, at_once, plan);
  plan.awaits_split = is_split_due(map) || is_splitting(map);
  // The split comes first: a move for balance or racks would copy all keys, and most in vain.
  if (is_split_imminent(map) && (is_splitting(map) || !has_replicas_to_vacate(map))) {
    plan.moves.clear();
    plan.handovers.clear();
  }
  return plan;
}

Plan make_pause(const ClusterMap& map) {
  Plan plan;
  plan.cancels = cancel_all_moves(map).steps;
  plan.finished = plan_removals(map);
  plan.moving = count_moving(map);
  return plan;
}

CancelMoves cancel_all_moves(const ClusterMap& map) {
  return {.steps = plan_cancels(map, [](const Partition& /*moving*/) { return true; })};
}

std::vector<MapChange> changes_of(const Plan& plan) { return list_changes<BeginMoves>(plan); }

std::vector<MapChange> changes_without_data(const Plan& plan) {
  return list_changes<PlaceEmpty>(plan);
}

}  // namespace quoris::topology
