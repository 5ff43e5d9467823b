#include "sim/check/replication_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/topology/node_numbers.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

namespace {

// The replica's history includes that position, as far as its mark can tell.
bool includes(const data::ReplicaState& replica_state, const data::Position& position) {
  if (position.synced == replica_state.position.synced)
    return position.count <= replica_state.position.count;
  const auto ended =
      std::ranges::find(replica_state.past, position.synced, &data::PastEpoch::epoch);
  if (ended != replica_state.past.end()) return position.count <= ended->end;
  return replica_state.past.size() >= data::ReplicaState::kRecentEpochs &&
         position.synced < replica_state.past.front().epoch;
}

// A node may drop its data once it has left the replica set, even if it has joined again since.
bool has_left_after(const topology::Partition& entry, NodeNumber node, Epoch epoch) {
  const auto since = std::ranges::find(entry.since, node, &topology::Since::node);
  return since == entry.since.end() || since->epoch > epoch;
}

// Resets the record of a reused node number. Returns false if the machine is a former holder.
template <class Record>
bool follow_holder(Record& record, Machine& machine) {
  const uint32_t generation = topology::generation_of(machine.control()->boot());
  if (generation < record.generation) return false;
  if (generation > record.generation) record = {};
  record.generation = generation;
  return true;
}

}  // namespace

ReplicationChecker::ReplicationChecker(World& world, Losses& losses)
    : Checker(world), losses_(losses), watcher_before_(installed) {
  installed = this;
}

ReplicationChecker::~ReplicationChecker() { installed = watcher_before_; }

void ReplicationChecker::on_turn(Machine& machine) {
  if (replicator_of(machine) == nullptr) return;
  const std::vector<topology::Partition>& entries = machine.control()->map().partitions;
  follow_count(partitions_on(machine));
  if (entries.size() != partitions_on(machine)) return;
  note_lease(machine);
  check_streams(machine);
  size_t& next = processes_[machine.index()].next;
  for (size_t left = std::min(entries.size(), kPartitionsPerTurn); left > 0; --left) {
    next = (next + 1) % entries.size();
    const PartitionIndex index{static_cast<uint16_t>(next)};
    look_at_replica(machine, index);
    look_at_primary(machine, index);
    check_written(machine, index);
    if (entries[next].epoch > states_[next].majority_checked) check_majority(index, entries[next]);
  }
}

// At the first fork, each new partition inherits the promises that were made for the whole.
void ReplicationChecker::follow_count(size_t count) {
  if (count <= states_.size()) return;
  State inherited = states_.empty() ? State() : states_.front();
  inherited.requests.clear();
  states_.resize(count, inherited);
}

// A process that ends may have acknowledged more since its last turn was looked at.
void ReplicationChecker::on_process(Machine& machine, ProcessEvent event) {
  if (event == ProcessEvent::started) processes_[machine.index()].lease_until_us = 0;
  if (event == ProcessEvent::started || replicator_of(machine) == nullptr) return;
  const NodeNumber number = machine.control()->number();
  for (size_t i = 0; i < states_.size(); ++i) {
    const data::Partition& partition =
        partition_on(machine, PartitionIndex{static_cast<uint16_t>(i)});
    Replica& replica = states_[i].replicas[number];
    if (!follow_holder(replica, machine)) continue;
    replica.reached = std::max(replica.reached, partition.replica().state().position);
    // After a restart no running node may have the map that allowed it to drop the replica.
    const Epoch synced = replica.acknowledged.synced;
    if (partition.entry().epoch > synced && has_left_after(partition.entry(), number, synced)) {
      replica.acknowledged = {};
    }
  }
}

// The replica can't know what it has forgotten. The partition's promises still hold.
void ReplicationChecker::on_restored(Machine& /*machine*/, NodeNumber node) {
  for (State& state : states_) {
    state.replicas[node].acknowledged = {};
    state.replicas[node].fence = Epoch{0};
  }
}

// The replica must still get back to all that it has acknowledged before it counts as confirmed.
void ReplicationChecker::on_log_shortened(NodeNumber node) {
  for (State& state : states_) state.replicas[node].may_be_short = true;
}

void ReplicationChecker::on_batch(Machine& machine, std::span<const store::Mutation> batch) {
  std::optional<data::ReplicaStateScanner>& written = processes_[machine.index()].written;
  if (!written) written.emplace(world().options().partitions);
  if (!batch.empty() && store::is_split(batch.front().kind)) {
    follow_count(world().options().partitions);
  }
  written->on_batch(batch);
  note_writes(machine, batch);
}

void ReplicationChecker::check_written(Machine& machine, PartitionIndex index) {
  const std::optional<data::ReplicaStateScanner>& written = processes_[machine.index()].written;
  if (!written) return;
  const data::ReplicaState& logged = written->replica_states()[raw(index)];
  const data::ReplicaState& replica_state = partition_on(machine, index).replica().state();
  if (logged == replica_state) return;
  complain_of(
      index, fmt::format("{} is at {} in state {}, but its log says {} in state {}", machine.name(),
                         position_text(replica_state.position), raw(replica_state.completeness),
                         position_text(logged.position), raw(logged.completeness)));
}

void ReplicationChecker::check_streams(Machine& primary) {
  uint64_t& next_us = processes_[primary.index()].next_streams_look_us;
  if (world().now_us() < next_us) return;
  next_us = world().now_us() + kStreamsLookUs;
  const data::Replicator& replicator = *replicator_of(primary);
  for (const member::PeerProgress& follower : replicator.peer_progress()) {
    if (follower.lag == 0 || follower.lag_bytes > 0) continue;
    // The frames for a removed member are discarded.
    if (primary.control()->map().find(follower.node) == nullptr) continue;
    Machine* const replica = machine_of(world(), follower.node);
    if (replica == nullptr || replicator_of(*replica) == nullptr) continue;
    for (size_t i = 0; i < replicator.count(); ++i) {
      const PartitionIndex index{static_cast<uint16_t>(i)};
      const data::Partition& partition = replicator.partition(index);
      if (partition.is_led_here()) check_stream(partition, index, *replica);
    }
  }
}

// REQUIRES: no change is on its way from the primary to the replica.
void ReplicationChecker::check_stream(const data::Partition& led, PartitionIndex index,
                                      Machine& replica) {
  const data::Replica& copy = partition_on(replica, index).replica();
  const data::Position& newest = led.replica().state().position;
  const data::Position& position = copy.state().position;
  if (!copy.is_in_sync() || copy.has_work() || position.synced != newest.synced) return;
  if (position == newest) return;
  complain_of(index, fmt::format("{} takes itself for in sync at {}, and nothing will bring it {}",
                                 replica.name(), position_text(position), position_text(newest)));
}

void ReplicationChecker::look_at_replica(Machine& machine, PartitionIndex index) {
  const data::Partition& partition = partition_on(machine, index);
  const data::Replica& copy = partition.replica();
  const NodeNumber number = machine.control()->number();
  Replica& replica = states_[raw(index)].replicas[number];
  if (!follow_holder(replica, machine)) return;
  const topology::Partition& entry = partition.entry();
  if (partition.is_open() && entry.epoch != replica.fence) {
    replica.fenced_at = ++step_;
    replica.last_unfenced_request = {machine.member()->boot(),
                                     replicator_of(machine)->coordinator().last_id()};
  }
  if (partition.is_open() && std::exchange(replica.fence, entry.epoch) > entry.epoch) {
    complain_of(index,
                fmt::format("{} has gone back to epoch {}", machine.name(), raw(entry.epoch)));
  }
  if (const std::optional<uint64_t> count = copy.acknowledged()) {
    replica.acknowledged = std::max(replica.acknowledged, {.synced = entry.epoch, .count = *count});
    replica.reached = std::max(replica.reached, replica.acknowledged);
    replica.logged = std::max(replica.logged, replica.acknowledged);
    replica.may_be_short = false;
    return;
  }
  const data::ReplicaState& replica_state = copy.state();
  replica.reached = std::max(replica.reached, replica_state.position);
  const data::Position known = replica_state.is_complete()
                                   ? replica_state.position
                                   : std::max(replica_state.position, replica_state.claim);
  if (known >= replica.acknowledged || copy.is_installing()) return;
  if (replica.may_be_short && copy.is_unconfirmed()) return;
  const data::Position forgotten = std::exchange(replica.acknowledged, {});
  const topology::Partition& newest = entry_in(*newest_map(world()), index);
  if (has_left_after(newest, number, forgotten.synced)) return excuse(Excuse::replication_left);
  complain_of(index, fmt::format("{} has acknowledged {}, but now only knows of {}", machine.name(),
                                 position_text(forgotten), position_text(known)));
}

void ReplicationChecker::look_at_primary(Machine& machine, PartitionIndex index) {
  const data::Partition& partition = partition_on(machine, index);
  if (!partition.is_led_here()) return;
  State& state = states_[raw(index)];
  const topology::Partition& entry = partition.entry();
  if (entry.epoch > state.epoch) note_epoch(machine, index);
  if (entry.epoch < state.epoch) check_lease(machine, index);
  if (entry.epoch == state.epoch && entry.primary != state.primary) {
    complain_of(index, fmt::format("epoch {} has two primaries", raw(entry.epoch)));
    state.primary = entry.primary;
  }
  const data::ReplyGate::Promised& promised = partition.leadership().gate().promised();
  if (promised.by_quorum) {
    const data::Position position{.synced = entry.epoch, .count = *promised.by_quorum};
    const bool is_lost = entry.epoch < state.epoch && !losses_.of(index).empty();
    if ((!state.promised || position > *state.promised) &&
        !excuse_if(is_lost, Excuse::replication_deposed)) {
      state.promised = position;
      check_lineage(index);
      check_majority(index, entry_in(*newest_map(world()), index));
    }
  }
  if (!promised.by_all) return;
  const data::Position position{.synced = entry.epoch, .count = *promised.by_all};
  if (position <= state.promised_by_all) return;
  state.promised_by_all = position;
  if (count_holders(index, entry.replicas, position) == entry.replicas.size()) return;
  complain_of(index, position_text(position) + " is acknowledged at ALL, but a replica lacks it");
}

void ReplicationChecker::note_epoch(Machine& machine, PartitionIndex index) {
  const data::Partition& partition = partition_on(machine, index);
  State& state = states_[raw(index)];
  state.epoch = partition.entry().epoch;
  state.primary = partition.entry().primary;
  state.lineage = partition.replica().state();
  check_lineage(index);
  state.losses_seen = losses_.of(index).size();
  for (size_t i = 0; i < world().nodes(); ++i) {
    Machine& other = world().machine(i);
    if (&other != &machine && replicator_of(other) != nullptr) check_lease(other, index);
  }
}

// REQUIRES: another process has served a later epoch, if this one still leads the partition.
void ReplicationChecker::check_lease(Machine& machine, PartitionIndex index) {
  const data::Partition& partition = partition_on(machine, index);
  const Epoch epoch = partition.entry().epoch;
  if (!partition.is_led_here() || epoch >= states_[raw(index)].epoch) return;
  if (machine.state() == Machine::State::off) return;
  const bool has_lease = machine.observe([&](const control::Control& control) {
    return entry_in(control.map(), index).epoch == epoch && machine.member()->has_lease();
  });
  if (!has_lease) return;
  complain_of(index, fmt::format("{} can answer STRONG reads in epoch {}, while epoch {} serves",
                                 machine.name(), raw(epoch), raw(states_[raw(index)].epoch)));
}

void ReplicationChecker::check_lineage(PartitionIndex index) {
  State& state = states_[raw(index)];
  if (!state.promised || state.promised->synced >= state.epoch) return;
  if (includes(state.lineage, *state.promised)) return;
  const data::Position lost = *std::exchange(state.promised, std::nullopt);
  if (losses_.of(index).size() > state.losses_seen) {
    return losses_.count_excuse(Excuse::replication_loss);
  }
  // A journal is written each second, so it is never at rest.
  const data::Position needed = std::max(state.last_data_write, {.synced = lost.synced});
  if (losses_.is_cut_at_rest() && needed < lost && includes(state.lineage, needed)) {
    return excuse(Excuse::replication_ping);
  }
  complain_of(index, fmt::format("{} was acknowledged, but epoch {} goes on without it",
                                 position_text(lost), raw(state.epoch)));
}

void ReplicationChecker::check_majority(PartitionIndex index, const topology::Partition& entry) {
  State& state = states_[raw(index)];
  state.majority_checked = std::max(state.majority_checked, entry.epoch);
  if (!state.promised) return;
  if (is_on_majority(index, entry.replicas, *state.promised)) return;
  // A move ends without the data if all replicas were given up
  // (docs/internals/rebalancing.md, "Moves", rule 5).
  size_t holders = 0;
  size_t discarded = 0;
  for (const auto& [node, replica] : state.replicas) {
    if (replica.reached < *state.promised) continue;
    ++holders;
    if (losses_.is_discarded(node)) ++discarded;
  }
  if (entry.epoch > state.promised->synced && holders > 0 && discarded == holders) {
    excuse(Excuse::replication_discarded);
    return losses_.note_all_discarded(index, entry.epoch);
  }
  complain_of(index, fmt::format("{} is acknowledged, but no majority of epoch {} has logged it",
                                 position_text(*state.promised), raw(entry.epoch)));
}

size_t ReplicationChecker::count_holders(PartitionIndex index, const std::vector<NodeNumber>& nodes,
                                         const data::Position& position) {
  return static_cast<size_t>(std::ranges::count_if(nodes, [&](NodeNumber node) {
    const Replica& replica = states_[raw(index)].replicas[node];
    if (replica.reached >= position) return true;
    Machine* const machine = machine_of(world(), node);
    if (machine != nullptr && replicator_of(*machine) != nullptr) look_at_replica(*machine, index);
    return replica.reached >= position;
  }));
}

bool ReplicationChecker::is_on_majority(PartitionIndex index, const std::vector<NodeNumber>& nodes,
                                        const data::Position& position) {
  return count_holders(index, nodes, position) > nodes.size() / 2;
}

std::string ReplicationChecker::position_text(const data::Position& position) {
  return fmt::format("({}, {})", raw(position.synced), position.count);
}

void ReplicationChecker::complain_of(PartitionIndex index, const std::string& text) {
  complain(fmt::format("{} us: partition {}: {}", world().now_us(), raw(index), text));
}

}  // namespace quoris::sim
