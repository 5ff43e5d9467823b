#include "sim/cluster_looks.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <map>
#include <vector>

#include "cluster/bus/links.h"
#include "cluster/topology/closed_members.h"
#include "cluster/topology/departures.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/node_numbers.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/planner.h"
#include "cluster/topology/split.h"
#include "cluster/topology/split_policy.h"
#include "routing/shared_data.h"

namespace quoris::sim {

Machine* leader_of(World& world) {
  Machine* leader = nullptr;
  Term term{0};
  for (size_t i = 0; i < world.nodes(); ++i) {
    Machine& machine = world.machine(i);
    const raft::Raft* raft = machine.control() == nullptr ? nullptr : machine.control()->raft();
    if (raft == nullptr || !raft->is_leader() || raft->term() < term) continue;
    leader = &machine;
    term = raft->term();
  }
  return leader;
}

const topology::ClusterMap* newest_map(World& world) {
  const topology::ClusterMap* newest = nullptr;
  for (size_t i = 0; i < world.nodes(); ++i) {
    const control::Control* control = world.machine(i).control();
    if (control == nullptr || !control->map().is_founded()) continue;
    if (newest == nullptr || control->map().version > newest->version) newest = &control->map();
  }
  return newest;
}

Slot final_slot_of(const World& world, std::string_view key) {
  return world.options().key_layout.slot_of(key);
}

Slot slot_of_target(const World& world, std::string_view target) {
  return final_slot_of(world, target.substr(0, target.find('/')));
}

const raft::Configuration* newest_configuration(World& world) {
  const raft::Raft* newest = nullptr;
  for (size_t i = 0; i < world.nodes(); ++i) {
    const control::Control* control = world.machine(i).control();
    if (control == nullptr || control->raft() == nullptr) continue;
    const raft::RaftLog& log = control->raft()->log();
    const bool is_newer =
        newest == nullptr || !log.is_covered_by(newest->last_index(), newest->log().last_term());
    if (is_newer) newest = control->raft();
  }
  return newest == nullptr ? nullptr : &newest->configuration();
}

// A former holder of the number may still be running.
Machine* machine_of(World& world, NodeNumber number) {
  Machine* newest = nullptr;
  for (size_t i = 0; i < world.nodes(); ++i) {
    const control::Control* control = world.machine(i).control();
    if (control == nullptr || control->number() != number) continue;
    if (newest == nullptr || topology::generation_of(control->boot()) >
                                 topology::generation_of(newest->control()->boot())) {
      newest = &world.machine(i);
    }
  }
  return newest;
}

const topology::Member* member_of(Machine& machine, const topology::ClusterMap& map) {
  const control::Control* control = machine.control();
  return control == nullptr ? nullptr : map.find_identity(control->identity());
}

// A clock that is off by more than this may be measured on either side of the limit.
constexpr int64_t kSureUs = 350'000;

bool most_clocks_are_right(World& world) {
  size_t deployed = 0;
  size_t right = 0;
  for (size_t i = 0; i < world.nodes(); ++i) {
    Machine& machine = world.machine(i);
    if (!machine.is_deployed()) continue;
    ++deployed;
    if (std::abs(machine.clock().wall_error_us()) < kSureUs / 2) ++right;
  }
  return right > deployed / 2;
}

bool may_lack_time(World& world, Machine& machine) {
  if (machine.observe(
          [](control::Control& control) { return control.timekeeper().cluster_time_us(); })) {
    return false;
  }
  for (size_t i = 0; i < world.nodes(); ++i) {
    if (world.machine(i).is_deployed() && !has_good_clock(world, world.machine(i))) return true;
  }
  return false;
}

bool has_good_clock(World& world, Machine& machine) {
  std::vector<int64_t> errors;
  for (size_t i = 0; i < world.nodes(); ++i) {
    if (world.machine(i).is_deployed()) errors.push_back(world.machine(i).clock().wall_error_us());
  }
  std::ranges::sort(errors);
  // Of two in the middle: whichever is further away.
  const int64_t error = machine.clock().wall_error_us();
  return std::max(std::abs(error - errors[errors.size() / 2]),
                  std::abs(error - errors[(errors.size() - 1) / 2])) < kSureUs;
}

bool had_stalled_link(World& world, uint64_t since_us) {
  // A round trip and an fsync on the slowest network and disk of the search take less.
  constexpr uint64_t kCatchUpUs = 100'000;
  const uint64_t from_us = since_us - std::min(since_us, kCatchUpUs);
  for (size_t a = 0; a < world.nodes(); ++a) {
    for (size_t b = 0; b < a; ++b) {
      const HostId other = world.machine(b).host();
      if (world.network().was_stalled(world.machine(a).host(), other, from_us)) return true;
    }
  }
  return false;
}

const data::Replicator* replicator_of(Machine& machine) {
  if (machine.node() == nullptr || machine.node()->shared_data() == nullptr) return nullptr;
  member::Replication& replication = machine.node()->shared_data()->replication();
  return replication.has_begun() ? &replication.replicator() : nullptr;
}

uint16_t partitions_on(Machine& machine) {
  const data::Replicator* const replicator = replicator_of(machine);
  return replicator == nullptr ? uint16_t{0} : replicator->count();
}

const data::Partition& partition_on(Machine& machine, PartitionIndex index) {
  const data::Replicator& replicator = *replicator_of(machine);
  return replicator.partition(replicator.count() == 1 ? PartitionIndex{0} : index);
}

const topology::Partition& entry_in(const topology::ClusterMap& map, PartitionIndex index) {
  return map.partitions[map.partitions.size() == 1 ? 0 : raw(index)];
}

PartitionIndex final_partition_of(const World& world, std::string_view key) {
  return topology::partition_of(final_slot_of(world, key), world.options().partitions);
}

store::PartitionLayout layout_of(Machine& machine) {
  return store::PartitionLayout(machine.node()->storage().store().capacity());
}

namespace {

std::string disorder_of(World& world, const topology::ClusterMap& map, PartitionIndex partition) {
  const topology::Partition& entry = map.partitions[raw(partition)];
  const auto copy_of = [&](NodeNumber node) -> const data::Partition* {
    Machine* machine = machine_of(world, node);
    if (machine == nullptr || partitions_on(*machine) != map.partitions.size()) return nullptr;
    return &partition_on(*machine, partition);
  };
  const data::Partition* primary = copy_of(entry.primary.node);
  if (entry.is_moving()) {
    std::string text =
        fmt::format("partition {} is moving in epoch {}, primary {}:", raw(partition),
                    raw(entry.epoch), raw(entry.primary.node));
    for (const NodeNumber node : entry.replicas) text += fmt::format(" {}", raw(node));
    text += " ->";
    for (const NodeNumber node : entry.future) {
      const data::Partition* copy = copy_of(node);
      const bool is_in_sync = copy != nullptr && copy->replica().is_in_sync();
      text += fmt::format(" {}{}", raw(node), is_in_sync ? "" : " (out of sync)");
    }
    return text;
  }
  if (primary == nullptr || !primary->is_led_here()) {
    return fmt::format("the primary of partition {}, node number {}, does not serve",
                       raw(partition), raw(entry.primary.node));
  }
  for (const NodeNumber node : entry.replicas) {
    const data::Partition* copy = copy_of(node);
    // After an installation, a replica first applies its queued changes, which may end with a gap.
    if (copy != nullptr && copy->replica().is_at(copy->replica().state().position.count)) continue;
    return fmt::format("the replica of partition {} on node number {} is not in sync",
                       raw(partition), raw(node));
  }
  return {};
}

}  // namespace

std::string copies_in_disorder(World& world) {
  const topology::ClusterMap* map = world.shares_data() ? newest_map(world) : nullptr;
  if (map == nullptr) return {};
  const auto partitions = static_cast<uint16_t>(map->partitions.size());
  for (uint16_t i = 0; i < partitions; ++i) {
    std::string disorder = disorder_of(world, *map, PartitionIndex{i});
    if (!disorder.empty()) return disorder;
  }
  return {};
}

std::string copies_apart(World& world) {
  const topology::ClusterMap* map = world.shares_data() ? newest_map(world) : nullptr;
  if (map == nullptr) return {};
  for (size_t i = 0; i < map->partitions.size(); ++i) {
    const PartitionIndex partition{static_cast<uint16_t>(i)};
    std::map<data::Position, size_t> positions;
    for (const NodeNumber node : map->partitions[i].replicas) {
      Machine* const machine = machine_of(world, node);
      const data::Replicator* const found = machine == nullptr ? nullptr : replicator_of(*machine);
      if (found == nullptr) return fmt::format("node number {} has no replicas", raw(node));
      positions[partition_on(*machine, partition).replica().state().position] = machine->index();
    }
    if (positions.size() < 2) continue;
    return fmt::format("node {} is behind node {} in partition {}", positions.begin()->second + 1,
                       positions.rbegin()->second + 1, i);
  }
  return {};
}

data::HintDelivery* hint_delivery_of(Machine& machine) {
  if (replicator_of(machine) == nullptr) return nullptr;
  return &machine.node()->shared_data()->replication().replicator().hint_delivery();
}

std::string debts_left(World& world) {
  for (size_t i = 0; i < world.nodes(); ++i) {
    Machine& machine = world.machine(i);
    const data::HintDelivery* const hint_delivery = hint_delivery_of(machine);
    if (hint_delivery == nullptr) continue;
    if (hint_delivery->hints().size() > 0) {
      return fmt::format("{} has {} undelivered hints", machine.name(),
                         hint_delivery->hints().size());
    }
    if (!hint_delivery->tombstones().is_empty()) {
      return fmt::format("{} holds {} tombstones", machine.name(),
                         hint_delivery->tombstones().size());
    }
  }
  return {};
}

std::string plan_left(World& world) {
  const topology::ClusterMap* map = world.shares_data() ? newest_map(world) : nullptr;
  if (map == nullptr) return {};
  for (const topology::Member& member : map->members) {
    if (member.departs && !is_vacated(*map, member))
      return fmt::format("{} should have left, but is a member", member.name);
    if (can_take_data(member) && is_excluded(*map, member.number))
      return fmt::format("{} is still marked as unfit", member.name);
  }
  const topology::Plan plan = topology::make_plan(*map);
  if (plan.replication) return "the replication factor has not reached its target";
  if (topology::is_split_imminent(*map))
    return "the split waits: " + topology::split_status(*map).detail;
  const size_t moves = plan.moves.size() + plan.cancels.size() + plan.moving;
  return moves == 0 ? std::string() : fmt::format("{} partitions have yet to move", moves);
}

bool all_voters_are_sound(World& world) {
  const Machine* leader = leader_of(world);
  const topology::ClusterMap* map = newest_map(world);
  if (leader == nullptr || map == nullptr) return false;
  Machine& leading = world.machine(leader->index());
  const raft::Raft& raft = *leading.control()->raft();
  if (raft.log().configuration_index() > raft.commit_index()) return false;
  if (!raft.is_settled_leader()) return false;
  return std::ranges::all_of(raft.configuration().voters,
                             [&](NodeNumber voter) { return machine_of(world, voter) != nullptr; });
}

// A link that timed out returns only with its next connection attempt, in each direction.
bool is_fully_connected(World& world) {
  for (size_t i = 0; i < world.nodes(); ++i) {
    if (!world.machine(i).is_deployed()) continue;
    member::Member* const member = world.machine(i).member();
    if (member == nullptr) return false;
    const auto is_linked = [member](const topology::Member& other) {
      return other.number == member->number() ||
             (member->links().is_up(other.number, bus::LinkKind::control) &&
              member->links().is_up(other.number, bus::LinkKind::data));
    };
    if (!std::ranges::all_of(member->map().members, is_linked)) return false;
  }
  return !had_stalled_link(world, world.now_us());
}

std::string domain_of(World& world, const topology::ClusterMap& map,
                      const topology::Member& member) {
  return world.options().hosts.empty() ? topology::rack_of(map, member) : member.addresses.host;
}

bool is_healthy(World& world) {
  const topology::ClusterMap* const map = newest_map(world);
  if (map == nullptr || topology::is_forming(*map)) return false;
  for (size_t i = 0; i < world.nodes(); ++i) {
    Machine& machine = world.machine(i);
    if (!machine.is_deployed()) continue;
    const topology::Member* const member = member_of(machine, *map);
    if (member == nullptr || member->state != topology::MemberState::up) return false;
    if (!machine.is_serving()) return false;
  }
  return all_voters_are_sound(world) && is_fully_connected(world) &&
         copies_in_disorder(world).empty() && plan_left(world).empty();
}

}  // namespace quoris::sim
