#include "cluster/topology/split.h"

#include <algorithm>

#include "base/units.h"

namespace quoris::topology {

uint64_t SplitState::patience_us() const {
  return uint64_t{kUsPerSecond} << std::min(timeouts / 2, 2U);
}

std::vector<Setting> growable_settings(uint32_t capacity) {
  // The state exists from the start, so that the limit on settings cannot prevent the split.
  return {first_setting(kCapacitySetting, capacity), first_setting(kSplitSetting, {})};
}

uint32_t partition_capacity(const ClusterMap& map) {
  if (!is_growable(map)) return static_cast<uint32_t>(map.partitions.size());
  const uint64_t capacity = map.get(kCapacitySetting).value_or(0);
  return capacity <= kSlots ? static_cast<uint32_t>(capacity) : 0;
}

bool is_growable(const ClusterMap& map) { return map.has(kCapacitySetting); }

bool is_unsplit(const ClusterMap& map) { return map.partitions.size() == 1 && is_growable(map); }

bool is_split(const ClusterMap& map) { return map.partitions.size() > 1 && is_growable(map); }

SplitState split_state(const ClusterMap& map) {
  return map.get(kSplitSetting).value_or(SplitState());
}

bool is_splitting(const ClusterMap& map) { return split_state(map).phase != SplitPhase::none; }

bool is_sealed(const ClusterMap& map) { return split_state(map).phase == SplitPhase::sealed; }

std::vector<NodeNumber> unconfirmed_members(const ClusterMap& map) {
  const SplitState state = split_state(map);
  if (state.phase == SplitPhase::none) return {};
  if (state.phase == SplitPhase::sealed) return {map.partitions.front().primary.node};
  std::vector<NodeNumber> unconfirmed;
  for (const Member& member : map.members) {
    if (!contains(state.confirmed, member.number)) unconfirmed.push_back(member.number);
  }
  return unconfirmed;
}

std::string describe_partition_count(const ClusterMap& map) {
  return std::to_string(partition_capacity(map)) + (is_unsplit(map) ? " (1 until the split)" : "");
}

}  // namespace quoris::topology
