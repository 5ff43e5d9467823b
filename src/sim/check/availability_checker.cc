#include "sim/check/availability_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/control/identity/roll_call.h"
#include "sim/check/progress_checker.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

namespace {

bool has_replica_out_of_sync(World& world, const topology::ClusterMap& map,
                             PartitionIndex partition) {
  const auto is_in_sync = [&](NodeNumber node) {
    Machine* const machine = machine_of(world, node);
    if (machine == nullptr || partitions_on(*machine) != map.partitions.size()) return false;
    const data::Replica& replica = partition_on(*machine, partition).replica();
    return replica.is_at(replica.state().position.count);
  };
  const topology::Partition& entry = map.partitions[raw(partition)];
  return !std::ranges::all_of(entry.replicas, is_in_sync) ||
         !std::ranges::all_of(entry.future, is_in_sync);
}

// Returns true if the operation got the error that ALL gets while a replica is out of sync, and
// needs such a replica. A write gets -UNAVAILABLE, and a read whose vote fails gets -NOPRIMARY.
bool awaits_resync(World& world, const Operation& operation) {
  const topology::ClusterMap* const map = newest_map(world);
  const bool is_read = std::ranges::all_of(
      operation.actions, [](const Action& action) { return action.kind == ActionKind::read; });
  if (map == nullptr || !operation.is_at_all) return false;
  if (operation.cause != (is_read ? "NOPRIMARY" : "UNAVAILABLE")) return false;
  std::set<PartitionIndex> needed;
  for (const Action& action : operation.actions) {
    needed.insert(map->partition_of(slot_of_target(world, action.target)));
  }
  // A transaction across partitions logs its commit record in partition 0.
  if (!is_read && needed.size() > 1) needed.insert(PartitionIndex{0});
  return std::ranges::any_of(needed, [&](PartitionIndex partition) {
    return has_replica_out_of_sync(world, *map, partition);
  });
}

}  // namespace

std::optional<Excuse> AvailabilityChecker::find_excuse(const Operation& operation) {
  if (operation.ended_us < ProgressChecker::kFoundingUs ||
      operation.invoked_us < world().forming_until_us()) {
    return Excuse::availability_forming;
  }
  if (operation.outcome != Outcome::ok && !has_majority(operation)) {
    return Excuse::availability_no_majority;
  }
  if (operation.outcome == Outcome::ok) return std::nullopt;
  // A newcomer is no part of the cluster yet, and does not know whether it has numbered databases.
  if ((operation.error == "LOADING" || operation.error == "TRYAGAIN") &&
      operation.invoked_us <= joined_us_[operation.node]) {
    return Excuse::availability_newcomer;
  }
  if (operation.error == "OOM") return Excuse::availability_oom;
  if (awaits_resync(world(), operation)) return Excuse::availability_resync_at_all;
  if (hits_.explains(reply_event_of(operation))) return Excuse::availability_fault_point;
  return std::nullopt;
}

void AvailabilityChecker::on_turn(Machine& machine) {
  const bool has_joined =
      machine.control() != nullptr && member_of(machine, machine.control()->map()) != nullptr;
  uint64_t& joined_us = joined_us_[machine.index()];
  joined_us = has_joined ? std::min(joined_us, world().now_us()) : UINT64_MAX;
}

void AvailabilityChecker::on_operation(const Operation& operation) {
  if (operation.actions.empty()) return;
  const bool is_done = operation.outcome == Outcome::ok;
  if (const std::optional<Excuse> reason = find_excuse(operation)) {
    if (!is_done) ++excused_[*reason];
    return;
  }
  ++asked_;
  if (is_done) ++done_;
}

bool AvailabilityChecker::has_majority(const Operation& operation) {
  const topology::ClusterMap* map = newest_map(world());
  const std::vector<size_t> parts_before = disturbances_.parts(operation.invoked_us);
  const std::vector<size_t> parts_after = disturbances_.parts(operation.ended_us);
  if (map == nullptr || parts_before.empty() || parts_after.empty()) return false;
  const size_t asked = operation.node;
  const auto is_there = [&](size_t node) {
    return parts_before[node] == parts_before[asked] && parts_after[node] == parts_after[asked] &&
           !disturbances_.of_node(node, operation.invoked_us, operation.ended_us);
  };
  const auto is_reached = [&](NodeNumber node) {
    const Machine* machine = machine_of(world(), node);
    return machine != nullptr && is_there(machine->index());
  };
  const auto has_quorum = [&](const std::vector<NodeNumber>& nodes) {
    return nodes.empty() ||
           static_cast<size_t>(std::ranges::count_if(nodes, is_reached)) > nodes.size() / 2;
  };
  if (!is_there(asked)) return false;
  // Without a leader there are no leases.
  const raft::Configuration* configuration = newest_configuration(world());
  if (configuration == nullptr || !has_quorum(configuration->voters)) return false;
  // After a power cut, a voter withholds its vote for a limited time while another one is missing.
  const auto withholds_vote = [&](NodeNumber node) {
    Machine* const machine = machine_of(world(), node);
    return machine != nullptr && machine->control() != nullptr &&
           machine->control()->roll_call().is_waiting();
  };
  if (leader_of(world()) == nullptr && !std::ranges::all_of(configuration->voters, is_reached) &&
      std::ranges::any_of(configuration->voters, withholds_vote)) {
    return false;
  }
  return std::ranges::all_of(operation.actions, [&](const Action& action) {
    const PartitionIndex partition = map->partition_of(slot_of_target(world(), action.target));
    const topology::Partition& entry = map->partitions[raw(partition)];
    return has_quorum(entry.replicas) && has_quorum(entry.future);
  });
}

void AvailabilityChecker::on_end() {
  const auto is_too_few = [this](uint64_t total) {
    return total >= kOperationsMin && done_ * 100 < total * kDonePercent;
  };
  for (const auto& [reason, failures] : excused_) {
    if (is_too_few(asked_ + failures)) excuse(reason, failures);
  }
  if (!is_too_few(asked_)) return;
  complain(
      fmt::format("only {} of {} operations were done while a majority was there", done_, asked_));
}

}  // namespace quoris::sim
