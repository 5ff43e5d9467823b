// ReplicationChecker: what a node relies on when it releases a reply or ends a move.
#include <fmt/format.h>

#include <algorithm>

#include "base/units.h"
#include "cluster/data/coordinator/coordinator.h"
#include "cluster/topology/stranded_moves.h"
#include "sim/check/replication_checker.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

namespace {

// A primary reads its clock once for many replies, and each of them takes simulated time.
constexpr uint64_t kReleaseUs = 10'000;

// A local read whose barrier is older than this many changes is compared with none of them.
constexpr size_t kShownMax = 64;

}  // namespace

// Its events carry the node numbers of the real cluster, and a Watcher cannot tell them apart.
bool ReplicationChecker::has_second_founder() {
  for (size_t i = 0; i < world().nodes(); ++i) {
    if (world().machine(i).is_second_founder()) return true;
  }
  return false;
}

void ReplicationChecker::on_delivered(HostId /*from*/, HostId to, std::string_view /*bytes*/) {
  for (size_t i = 0; i < world().nodes(); ++i) {
    Machine& machine = world().machine(i);
    if (machine.host() != to) continue;
    if (machine.control() != nullptr) received_at_[machine.control()->number()] = ++step_;
    return;
  }
}

void ReplicationChecker::note_lease(Machine& machine) {
  uint64_t& until_us = processes_[machine.index()].lease_until_us;
  until_us = std::max(until_us, machine.member()->lease_until_us());
}

bool ReplicationChecker::has_lease(NodeNumber node) {
  Machine& machine = *machine_of(world(), node);
  note_lease(machine);
  const uint64_t now_us = machine.observe(
      [&machine](control::Control&) { return machine.clock().monotonic_ns() / kNsPerUs; });
  const uint64_t until_us = processes_[machine.index()].lease_until_us;
  return until_us != 0 && now_us < until_us + kReleaseUs;
}

uint64_t ReplicationChecker::on_read(NodeNumber primary) {
  Machine* const machine = machine_of(world(), primary);
  if (machine == nullptr || has_second_founder()) return 0;
  note_lease(*machine);
  note_sender_of_read(++step_);
  return step_;
}

// A node can vouch for the epoch only if it was asked after `step`, and knew no later one then.
bool ReplicationChecker::is_vouched_for(PartitionIndex index, const topology::Partition& entry,
                                        NodeNumber asker, uint64_t step) {
  const auto can_vouch = [&](NodeNumber node) {
    const Replica& replica = states_[raw(index)].replicas[node];
    const bool knew_later = replica.fence > entry.epoch && replica.fenced_at < step;
    return node == asker || (received_at_[node] > step && !knew_later);
  };
  return can_vouch(entry.primary.node) && data::is_majority(entry.replicas, can_vouch);
}

void ReplicationChecker::on_reply(PartitionIndex index, const topology::Partition& entry,
                                  const Reply& reply) {
  if (listener_ != nullptr) listener_->on_reply(reply);
  if (raw(index) >= states_.size()) return;
  if (has_second_founder()) return excuse(Excuse::replication_second_cluster);
  losses_.note_reply(index, entry);
  State& state = states_[raw(index)];
  state.answered = std::max(state.answered, {.synced = entry.epoch, .count = reply.count});
  if (reply.level >= Level::quorum)
    note_shown(index, {.synced = entry.epoch, .count = reply.count});
  if (reply.read == 0 || reply.level < Level::quorum) return;
  if (is_vouched_for(index, entry, entry.primary.node, reply.read)) return;
  const auto has_sent_or_run = [&](NodeNumber node) {
    return (node == reply.confirmer && is_confirmed_by_sender(reply)) || node == entry.primary.node;
  };
  if (!entry.is_moving() && data::is_majority(entry.replicas, has_sent_or_run)) return;
  if (reply.level == Level::strong && has_lease(entry.primary.node)) return;
  complain_of(index, fmt::format("node {} answers a command without effect, but neither a lease "
                                 "nor a majority can vouch that epoch {} was the newest",
                                 raw(entry.primary.node), raw(entry.epoch)));
}

void ReplicationChecker::on_logged(PartitionIndex index, NodeNumber node,
                                   const data::Position& position) {
  if (raw(index) >= states_.size()) return;
  Replica& replica = states_[raw(index)].replicas[node];
  replica.reached = std::max(replica.reached, position);
  replica.logged = std::max(replica.logged, position);
}

void ReplicationChecker::on_agreement(const data::Coordinator& coordinator,
                                      const data::OpenRequest& read,
                                      const topology::Partition& entry, NodeNumber last,
                                      const data::Position& position_of_last) {
  const PartitionIndex index = read.command.partition;
  if (raw(index) >= states_.size() || has_second_founder()) return;
  const data::Position position = read.agreement->position(last);
  if (listener_ != nullptr) listener_->on_agreement(index, position_of_last);
  if (Requests* const requests = requests_of(coordinator, index)) {
    requests->newest = std::max(requests->newest, {entry.epoch, read.id});
    requests->agreed = std::max(requests->agreed, std::min(position, position_of_last));
    check_finality(*requests, index, read.id, entry);
  }
  check_absence(read, position, position_of_last);
  const bool has_old = is_on_majority(index, entry.replicas, position);
  if (has_old && (!entry.is_moving() || is_on_majority(index, entry.future, position))) return;
  complain_of(index, fmt::format("an agreement read shows {}, but no majority of the {} has it",
                                 position_text(position), has_old ? "new replicas" : "logs"));
}

void ReplicationChecker::note_shown(PartitionIndex index, const data::Position& position) {
  auto& shown = states_[raw(index)].shown;
  if (!shown.empty() && position <= shown.back().second) return;
  shown.emplace_back(++step_, position);
  if (shown.size() > kShownMax) shown.pop_front();
}

bool ReplicationChecker::has_logged(PartitionIndex index, NodeNumber node,
                                    const data::Position& position) {
  const Replica& replica = states_[raw(index)].replicas[node];
  Machine* const machine = replica.logged < position ? machine_of(world(), node) : nullptr;
  if (machine != nullptr && replicator_of(*machine) != nullptr) look_at_replica(*machine, index);
  return replica.logged >= position;
}

void ReplicationChecker::on_local_read(const data::Coordinator& coordinator, NodeNumber reader,
                                       PartitionIndex index, const topology::Partition& entry,
                                       const data::Position& position, uint64_t barrier) {
  if (raw(index) >= states_.size() || has_second_founder()) return;
  if (!is_vouched_for(index, entry, reader, barrier)) {
    complain_of(index, "a local read runs before the primary and a majority can vouch for it");
  }
  data::Position due;
  if (const Requests* const requests = requests_of(coordinator, index)) {
    check_finality(*requests, index, coordinator.last_id() + 1, entry);
    due = requests->agreed;
  }
  for (const auto& [step, shown] : states_[raw(index)].shown) {
    if (step < barrier) due = std::max(due, shown);
  }
  // Replicas that the operator has given up may go on among themselves.
  if (position < due && !excuse_if(position.synced != due.synced && !losses_.of(index).empty(),
                                   Excuse::replication_stale_read)) {
    complain_of(index, fmt::format("a local read shows {}, but an earlier reply has shown {}",
                                   position_text(position), position_text(due)));
  }
}

void ReplicationChecker::on_local_reply(NodeNumber reader, PartitionIndex index,
                                        const topology::Partition& entry,
                                        const data::Position& position) {
  if (raw(index) >= states_.size() || has_second_founder()) return;
  losses_.note_reply(index, entry);
  if (!is_on_majority(index, entry.replicas, position) ||
      (entry.is_moving() && !is_on_majority(index, entry.future, position))) {
    complain_of(index, "a local read shows " + position_text(position) + ", which no quorum has");
  }
  if (reader != entry.primary.node && !has_logged(index, entry.primary.node, position)) {
    complain_of(index, "a replica's read shows " + position_text(position) +
                           ", which the primary has not logged");
  }
  note_shown(index, position);
}

void ReplicationChecker::on_move_complete(PartitionIndex index, const topology::Partition& entry) {
  if (raw(index) >= states_.size() || has_second_founder()) return;
  const data::Position answered = states_[raw(index)].answered;
  if (answered.synced != entry.epoch || is_on_majority(index, entry.future, answered)) return;
  // A stranded move ends without the removed members.
  if (Machine* const primary = machine_of(world(), entry.primary.node)) {
    const auto awaited = topology::awaited_replicas(primary->control()->map(), entry);
    if (is_on_majority(index, awaited, answered)) return excuse(Excuse::replication_stranded);
  }
  complain_of(index, fmt::format("a move ends before a majority of the new replicas has logged {}, "
                                 "which was answered",
                                 position_text(answered)));
}

}  // namespace quoris::sim
