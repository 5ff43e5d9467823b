// FaultDriver: members that come, go, and lose their disk; and operators with second thoughts.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "sim/cluster_looks.h"
#include "sim/faults/fault_driver.h"

namespace quoris::sim {

namespace {

using enum FaultKind;

// Fewer are no cluster any more.
constexpr size_t kMembersMin = 2;

}  // namespace

void FaultDriver::note_absence(size_t node) { disturbances_.add_absence(node, world_.now_us()); }

// What was done by hand may still keep it away.
void FaultDriver::note_presence(size_t node) {
  if (world_.machine(node).is_kept_down() || is_cut_by_hand(node)) return;
  disturbances_.end_absence(node, world_.now_us());
}

size_t FaultDriver::members_that_stay() {
  size_t count = 0;
  for (size_t node = 0; node < world_.nodes(); ++node) {
    const Machine& machine = world_.machine(node);
    if (machine.is_deployed() && !machine.is_leaving()) ++count;
  }
  return count;
}

bool FaultDriver::leaves_clients_a_node(size_t leaving) {
  for (size_t node = 0; node < world_.nodes(); ++node) {
    const Machine& machine = world_.machine(node);
    const bool stays = node != leaving && machine.is_deployed() && !machine.is_leaving();
    if (stays && !clients_[node].empty()) return true;
  }
  return clients_[leaving].empty();
}

void FaultDriver::begin_on_members(const Planned& planned) {
  switch (planned.kind) {
    case join:
      return bring_in(planned);
    case leave:
      return let_go(planned);
    default:
      return empty_disk(planned);
  }
}

// The first machine in store, from the one that is named on.
void FaultDriver::bring_in(const Planned& planned) {
  for (size_t i = 0; i < world_.nodes(); ++i) {
    const size_t node = (planned.node + i) % world_.nodes();
    if (world_.machine(node).is_deployed()) continue;
    ++played_[static_cast<size_t>(planned.kind)];
    Planned found = planned;
    found.node = node;
    tell(found, true);
    note_presence(node);
    return world_.machine(node).deploy();
  }
}

// --- leaving -------------------------------------------------------------------------------------

bool FaultDriver::may_leave(size_t node) {
  Machine& machine = world_.machine(node);
  const topology::ClusterMap* map = newest_map(world_);
  if (map == nullptr || !machine.is_deployed() || machine.is_leaving()) return false;
  const topology::Member* member = member_of(machine, *map);
  if (member == nullptr || member->state != topology::MemberState::up) return false;
  return members_that_stay() > std::max(kMembersMin, nodes_at_start_ - 1) &&
         leaves_clients_a_node(node);
}

void FaultDriver::let_go(const Planned& planned) {
  if (!may_leave(planned.node)) return;
  ++played_[static_cast<size_t>(planned.kind)];
  tell(planned, true);
  careless().leave(planned.node);
}

void FaultDriver::empty_disk(const Planned& planned) {
  Machine& machine = world_.machine(planned.node);
  if (!machine.is_deployed() || machine.is_leaving() || !machine.is_serving()) return;
  const topology::ClusterMap* map = newest_map(world_);
  if (map == nullptr || member_of(machine, *map) == nullptr) return;
  const Machine* leader = leader_of(world_);
  if (leader == nullptr || !all_voters_are_sound(world_)) return;
  if (!copies_in_disorder(world_).empty()) return;
  constexpr size_t kVotersMin = 3;
  const raft::Raft& raft = *world_.machine(leader->index()).control()->raft();
  if (raft.configuration().voters.size() < kVotersMin) return;
  // A node that is leaving may give up its vote before the leader notices this fault.
  const auto stays = [](const topology::Member& member) { return !member.departs; };
  if (static_cast<size_t>(std::ranges::count_if(map->members, stays)) < kVotersMin) return;
  // An entry that this node has acknowledged may be a LEAVE, after which two voters remain.
  if (raft.applied_index() < raft.last_index()) return;
  ++played_[static_cast<size_t>(planned.kind)];
  tell(planned, true);
  down_us_[planned.node] = planned.lasts_us;
  // A newcomer with a wrong clock is not let in before that is set right, when all faults end.
  if (!has_good_clock(world_, machine)) disturb(planned.node, world_.now_us(), until_us_);
  machine.kill();
  machine.wipe();
}

// --- wishes --------------------------------------------------------------------------------------

void FaultDriver::tell_node(size_t node, const std::string& line) {
  if (operator_ == nullptr) operator_ = std::make_unique<Asker>(world_, "10.8.0.1");
  operator_->ask(node, line);
}

// Partitions are to move, and then not. What has moved by then moves back, unless all was done.
void FaultDriver::wish_and_cancel(const Planned& planned) {
  const uint64_t back_us = std::min(world_.now_us() + planned.lasts_us, until_us_);
  const uint64_t number = planned.strength >> 8;
  if (planned.strength % 3 == 0 && may_leave(planned.node)) {
    tell(planned, true, "it is to leave, and then not");
    careless().leave(planned.node);
  } else {
    const std::string wish = planned.strength % 3 == 1
                                 ? fmt::format("CONFIG SET replication-factor {}", 2 + number % 3)
                                 : fmt::format("CONFIG SET weight {}", 1 + number % 4);
    tell(planned, true, wish);
    tell_node(planned.node, wish);
  }
  world_.queue().schedule_at(back_us, [this, planned] {
    const Machine* leader = leader_of(world_);
    tell_node(leader == nullptr ? planned.node : leader->index(), "CLUSTER CANCEL");
    tell(planned, false);
  });
}

}  // namespace quoris::sim
