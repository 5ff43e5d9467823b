#include "cluster/topology/degraded.h"

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/units.h"
#include "cluster/topology/primaries.h"

namespace quoris::topology {

namespace {

constexpr auto kDegradationNames =
    std::to_array<std::string_view>({"", "slow", "unreachable", "flapping"});

}  // namespace

std::string_view name_of(Degradation reason) {
  return kDegradationNames.at(static_cast<size_t>(reason));
}

Degradation degradation_of(const ClusterMap& map, NodeNumber member) {
  const std::optional<std::string_view> value = map.get(kDegradedNode.of(member));
  if (!value) return Degradation::none;
  const auto* const name = std::ranges::find(kDegradationNames, *value);
  if (name == kDegradationNames.end()) return Degradation::slow;  // a later release's reason
  return static_cast<Degradation>(name - kDegradationNames.begin());
}

SetSetting mark_degraded(NodeNumber member, Degradation reason) {
  return set_key(kDegradedNode.of(member),
                 reason == Degradation::none ? std::nullopt : std::optional(name_of(reason)));
}

std::vector<MapChange> forget_degraded(const ClusterMap& map) {
  return forget_member_settings(map, kDegradedNode.prefix);
}

std::vector<PrimaryStep> fail_over_degraded(const ClusterMap& map, NodeNumber member) {
  std::vector<PrimaryChoice> choices;
  for (size_t i = 0; i < map.partitions.size(); ++i) {
    const Partition& partition = map.partitions[i];
    if (partition.primary.node != member) continue;
    std::vector<NodeNumber> others = partition.replicas;
    std::erase_if(others,
                  [&](NodeNumber node) { return node == member || !can_be_primary(map, node); });
    if (others.size() <= partition.replicas.size() / 2) continue;
    std::erase_if(others, [&map](NodeNumber node) { return is_degraded(map, node); });
    if (others.empty()) continue;
    choices.push_back({.partition = static_cast<PartitionIndex>(i), .synced = std::move(others)});
  }
  if (choices.empty()) return {};
  return choose_successors(map, member, {}, choices);
}

uint64_t degraded_latency_us(const ClusterMap& map) {
  if (!map.shares_data()) return 0;
  const uint64_t ms = map.get(kDegradedLatencySetting).value_or(kDegradedLatencyDefaultMs);
  return std::min(ms, kDegradedLatencyMaxMs) * kUsPerMs;
}

}  // namespace quoris::topology
