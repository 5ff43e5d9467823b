#include "cluster/topology/degraded.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "base/text.h"
#include "base/units.h"
#include "cluster/topology/member_settings.h"
#include "cluster/topology/primaries.h"

namespace quoris::topology {

namespace {

constexpr auto kDegradationNames =
    std::to_array<std::string_view>({"", "slow", "unreachable", "flapping"});

std::string degraded_setting(NodeNumber member) {
  return std::string(kDegradedPrefix) + std::to_string(raw(member));
}

}  // namespace

std::string_view name_of(Degradation reason) {
  return kDegradationNames.at(static_cast<size_t>(reason));
}

Degradation degradation_of(const ClusterMap& map, NodeNumber member) {
  const std::string* const value = map.find_setting(degraded_setting(member));
  if (value == nullptr) return Degradation::none;
  const auto* const name = std::ranges::find(kDegradationNames, *value);
  if (name == kDegradationNames.end()) return Degradation::slow;  // a later release's reason
  return static_cast<Degradation>(name - kDegradationNames.begin());
}

SetSetting mark_degraded(NodeNumber member, Degradation reason) {
  SetSetting change{.name = degraded_setting(member), .value = std::nullopt};
  if (reason != Degradation::none) change.value = std::string(name_of(reason));
  return change;
}

std::vector<MapChange> forget_degraded(const ClusterMap& map) {
  return forget_member_settings(map, kDegradedPrefix);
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
  const std::string* const value = map.find_setting(kDegradedLatencySetting);
  const std::optional<uint64_t> ms = value != nullptr ? parse_uint64(*value) : std::nullopt;
  return std::min(ms.value_or(kDegradedLatencyDefaultMs), kDegradedLatencyMaxMs) * kUsPerMs;
}

}  // namespace quoris::topology
