#include "sim/check/transaction_losses.h"

#include <algorithm>
#include <utility>

#include "sim/cluster_looks.h"
#include "sim/world.h"

namespace quoris::sim {

TransactionLosses::TransactionLosses(World& world, Losses& losses, std::string prefix)
    : world_(world), losses_(losses), prefix_(std::move(prefix)) {
  world.add_observer(*this);
}

bool TransactionLosses::excuses(std::string_view key, uint64_t from_us, uint64_t to_us) {
  constexpr PartitionIndex kSequencerPartition{0};
  if (const auto written = written_us_.find(key); written != written_us_.end()) {
    to_us = std::max(to_us, written->second);
  }
  const PartitionIndex own = final_partition_of(world_, key);
  return losses_.excuses_period(own, from_us, to_us) ||
         losses_.excuses_period(kSequencerPartition, from_us, to_us, Excuse::lost_commit_record);
}

void TransactionLosses::on_batch(Machine& machine, std::span<const store::Mutation> batch) {
  for (const store::Mutation& mutation : batch) {
    if (!mutation.key.starts_with(prefix_)) continue;
    const store::PartitionLayout layout = layout_of(machine);
    if (!layout.is_replicated(mutation.db)) continue;
    if (!replicator_of(machine)->partition(layout.partition_of(mutation.db)).is_led_here())
      continue;
    written_us_[std::string(mutation.key)] = world_.now_us();
  }
}

}  // namespace quoris::sim
