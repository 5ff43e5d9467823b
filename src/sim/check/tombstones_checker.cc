#include "sim/check/tombstones_checker.h"

#include <fmt/format.h>

#include <algorithm>

#include "routing/shared_data.h"
#include "sim/check/losses.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

void TombstonesChecker::on_batch(Machine& machine, std::span<const store::Mutation> batch) {
  const store::PartitionLayout layout = layout_of(machine);
  if (std::ranges::find(batch, data::state_db_of(raw(layout.capacity())), &store::Mutation::db) !=
      batch.end()) {
    changed_.insert(machine.index());
    return;
  }
  for (const store::Mutation& mutation : batch) {
    if (mutation.kind != store::MutationKind::remove || !layout.holds_keys(mutation.db)) continue;
    const PartitionIndex index = layout.partition_of(mutation.db);
    const data::Partition& partition = replicator_of(machine)->partition(index);
    if (!partition.is_led_here() || mutation.version <= dropped_until_) continue;
    const data::Position& before = partition.replica().state().position;
    removals_[partitions_on(machine) == 1 ? final_partition_of(world(), mutation.key) : index]
        .push_back(
            {.key = std::string(mutation.key),
             .database = layout.number_of(mutation.db),
             .hash = machine.node()->storage().store().db(mutation.db).hashed(mutation.key).hash,
             .version = mutation.version,
             .position = {.synced = before.synced, .count = before.count + 1}});
  }
}

void TombstonesChecker::on_turn(Machine& machine) {
  if (replicator_of(machine) == nullptr) return;
  note_bounds(machine);
  if (changed_.erase(machine.index()) == 0) return;
  check_floors(machine);
  for (const auto& [index, removals] : removals_) {
    check_replica(machine, partitions_on(machine) == 1 ? PartitionIndex{0} : index, removals);
  }
}

// A process may end in the middle of a turn.
void TombstonesChecker::on_process(Machine& machine, ProcessEvent /*event*/) {
  if (replicator_of(machine) != nullptr) note_bounds(machine);
}

void TombstonesChecker::on_node_log(Machine& machine, LogLevel /*level*/, std::string_view line) {
  const auto partition = partition_taken_in_doubt(line);
  if (!partition) return;
  in_doubt_.insert(*partition);
  if (partitions_on(machine) > 1) return;
  for (uint16_t i = 0; i < world().options().partitions; ++i) in_doubt_.insert(PartitionIndex{i});
}

void TombstonesChecker::note_bounds(Machine& machine) {
  const data::HintDelivery& hint_delivery = *hint_delivery_of(machine);
  uint64_t& floor = floors_[machine.control()->number()];
  floor = std::max(floor, hint_delivery.floor());
  if (hint_delivery.tombstones().forgotten_until() <= dropped_until_) return;
  dropped_until_ = hint_delivery.tombstones().forgotten_until();
  for (auto& [index, removals] : removals_) {
    std::erase_if(removals, [this](const Removal& one) { return one.version <= dropped_until_; });
  }
}

void TombstonesChecker::check_floors(Machine& machine) {
  const data::Tombstones& tombstones = hint_delivery_of(machine)->tombstones();
  for (const NodeNumber member : tombstones.speakers()) {
    if (floors_[member] >= raw(tombstones.forgotten_until())) continue;
    return complain(fmt::format("{} us: {} drops tombstones up to {}, but member {} is at floor {}",
                                world().now_us(), machine.name(), raw(tombstones.forgotten_until()),
                                raw(member), floors_[member]));
  }
}

void TombstonesChecker::check_replica(Machine& machine, PartitionIndex index,
                                      const std::vector<Removal>& removals) {
  const data::Replica& copy = replicator_of(machine)->partition(index).replica();
  if (!copy.is_in_sync()) return;
  const data::Tombstones& tombstones = hint_delivery_of(machine)->tombstones();
  const auto missing = std::ranges::find_if(removals, [&](const Removal& one) {
    return tombstones.of(index, one.hash, one.database) < one.version &&
           copy.state().passed(one.position);
  });
  if (missing == removals.end()) return;
  if (in_doubt_.contains(index)) return excuse(Excuse::tombstones_loss);
  complain(fmt::format("{} us: partition {}: {} is in sync, but lacks the tombstone {} of {}",
                       world().now_us(), raw(index), machine.name(), raw(missing->version),
                       missing->key));
}

}  // namespace quoris::sim
