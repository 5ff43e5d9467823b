// FaultDriver: a careless operator, and the failures that make its commands dangerous.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "base/units.h"
#include "sim/cluster_looks.h"
#include "sim/faults/fault_driver.h"

namespace quoris::sim {

namespace {

using enum FaultKind;

// Leavers fail within this time: while their replicas move, or, if moves are paused, possibly after
// other nodes have taken their votes.
constexpr uint64_t kWhileMovingUs = 40 * kUsPerMs;
constexpr uint64_t kWhilePausedUs = 1'000 * kUsPerMs;

// Either one node, or the replicas of a partition from its primary on, up to a bare majority.
std::vector<size_t> choose_victims(World& world, size_t node, SimRng& rng) {
  const topology::ClusterMap* map = newest_map(world);
  if (map == nullptr || rng.chance(300)) return {node};
  const topology::Partition& partition = map->partitions[rng.below(map->partitions.size())];
  std::vector<NodeNumber> replicas = partition.replicas;
  std::rotate(replicas.begin(), std::ranges::find(replicas, partition.primary.node),
              replicas.end());
  replicas.resize(replicas.size() / 2 + 1);
  std::vector<size_t> victims;
  for (const NodeNumber replica : replicas) {
    if (const Machine* machine = machine_of(world, replica)) victims.push_back(machine->index());
  }
  return victims;
}

}  // namespace

CarelessOperator& FaultDriver::careless() {
  if (careless_ == nullptr) {
    careless_ = std::make_unique<CarelessOperator>(
        world_, until_us_,
        [this](size_t node, bool departs) { departs ? note_absence(node) : note_presence(node); });
  }
  return *careless_;
}

void FaultDriver::begin_by_operator(const Planned& planned) {
  SimRng rng(planned.strength, 0);
  if (planned.kind == any_command) {
    tell(planned, true);
    return careless().do_anything(planned.node);
  }
  const std::vector<size_t> victims = choose_victims(world_, planned.node, rng);
  if (planned.kind == remove_down) {
    const bool may_force = rng.chance(400);
    for (const size_t node : victims) careless().remove(node, may_force);
    return fail_together(planned, victims);
  }
  const bool pauses = rng.chance(500);
  if (pauses) {
    careless().tell_leader({"CLUSTER", "REBALANCE", "PAUSE"});
    world_.queue().schedule(kWhilePausedUs + planned.lasts_us / 2, [this] {
      careless().tell_leader({"CLUSTER", "REBALANCE", "RESUME"});
    });
  }
  for (const size_t node : victims) careless().leave(node);
  // Nodes that never learn that they leave go on taking hints.
  if (rng.chance(300)) return fail_together(planned, victims);
  world_.queue().schedule(rng.below(pauses ? kWhilePausedUs : kWhileMovingUs),
                          [this, planned, victims] { fail_together(planned, victims); });
}

// The nodes are frozen, killed, or cut off as a group that goes on answering its clients.
void FaultDriver::fail_together(Planned planned, const std::vector<size_t>& nodes) {
  if (world_.now_us() >= until_us_) return;
  const uint64_t how = (planned.strength >> 32) % 4;
  std::vector<size_t> groups(world_.nodes());
  for (const size_t node : nodes) {
    Machine& machine = world_.machine(node);
    if (!machine.is_deployed()) continue;
    planned.node = node;
    down_us_[node] = planned.lasts_us;
    tell(planned, true,
         fmt::format("{} for {} ms",
                     how == 0   ? "frozen"
                     : how == 1 ? "killed"
                                : "cut off",
                     planned.lasts_us / kUsPerMs));
    if (how == 0) machine.pause();
    if (how == 1) machine.kill();
    if (how > 1) groups[node] = 1;
    end_later(planned, [&machine, how] {
      if (how == 0) machine.resume();
    });
  }
  if (how > 1) cut_between(std::move(groups), planned.lasts_us);
}

}  // namespace quoris::sim
