#include "sim/check/hints_checker.h"

#include <fmt/format.h>

#include <algorithm>

#include "routing/shared_data.h"
#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

void HintsChecker::on_batch(Machine& machine, std::span<const store::Mutation> batch) {
  const store::PartitionLayout layout = layout_of(machine);
  for (const store::Mutation& mutation : batch) {
    if (layout.is_replicated(mutation.db)) note_applied(machine, mutation);
    if (!layout.is_hints(mutation.db)) continue;
    const bool is_last = std::ranges::none_of(batch, [&](const store::Mutation& other) {
      return &other > &mutation && other.db == mutation.db && other.key == mutation.key;
    });
    if (is_last) note_hint(machine, mutation);
  }
}

void HintsChecker::note_applied(Machine& machine, const store::Mutation& mutation) {
  const auto hint = hints_.find(raw(mutation.version));
  if (hint == hints_.end()) return;
  const PartitionIndex index = layout_of(machine).partition_of(mutation.db);
  const data::Partition& partition = partition_on(machine, index);
  if (!partition.is_led_here()) return;
  hint->second = {.partition = index, .position = partition.replica().state().position};
  ++hint->second.position.count;
}

void HintsChecker::note_hint(Machine& machine, const store::Mutation& mutation) {
  const bool is_dropped = mutation.kind == store::MutationKind::remove;
  if (mutation.kind == store::MutationKind::put_string) hints_.try_emplace(raw(mutation.version));
  const DbIndex database = layout_of(machine).number_of(mutation.db);
  const uint64_t stamp = hint_delivery_of(machine)->hints().stamp_of(database, mutation.key);
  if (stamp == 0 || stamp == raw(mutation.version)) return;
  unsynced_[machine.index()].push_back(
      {.stamp = stamp, .position = raw(machine.node()->storage().durability().end_of_turn())});
  const auto hint = hints_.extract(stamp);
  if (is_dropped && !hint.empty()) check_majority(machine, stamp, hint.mapped());
}

// Only a replica that is in sync in the epoch of the change, and behind it, surely never had it.
void HintsChecker::check_majority(Machine& holder, uint64_t stamp, const Applied& applied) {
  const topology::Partition& entry = partition_on(holder, applied.partition).entry();
  if (entry.epoch != applied.position.synced) {
    if (applied.position.count > 0) excuse(Excuse::hints_later_epoch);
    return;
  }
  const auto may_have = std::ranges::count_if(entry.replicas, [&](NodeNumber node) {
    Machine* const machine = machine_of(world(), node);
    if (machine == nullptr || replicator_of(*machine) == nullptr) return true;
    const data::Replica& copy = partition_on(*machine, applied.partition).replica();
    const data::Position& position = copy.state().position;
    return !copy.is_in_sync() || position.synced != entry.epoch || position >= applied.position;
  });
  if (static_cast<size_t>(may_have) > entry.replicas.size() / 2) return;
  complain(fmt::format("{} us: partition {}: {} drops hint {}, which no majority has",
                       world().now_us(), raw(applied.partition), holder.name(), stamp));
}

void HintsChecker::on_turn(Machine& machine) {
  const data::HintDelivery* const hint_delivery = hint_delivery_of(machine);
  if (hint_delivery == nullptr) return;
  uint64_t oldest =
      hint_delivery->hints().size() > 0 ? hint_delivery->hints().oldest() : ~uint64_t{0};
  std::deque<Ended>& unsynced = unsynced_[machine.index()];
  const persistence::AppendLog* const log = machine.node()->storage().durability().log();
  while (!unsynced.empty() && (log == nullptr || unsynced.front().position <= raw(log->synced()))) {
    unsynced.pop_front();
  }
  for (const Ended& ended : unsynced) oldest = std::min(oldest, ended.stamp);
  if (hint_delivery->floor() < oldest) return;
  unsynced.clear();
  complain(fmt::format("{} us: {} has the floor {}, but may still send hint {}", world().now_us(),
                       machine.name(), hint_delivery->floor(), oldest));
}

void HintsChecker::on_process(Machine& machine, ProcessEvent event) {
  if (event == ProcessEvent::started) unsynced_.erase(machine.index());
}

}  // namespace quoris::sim
