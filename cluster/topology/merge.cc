#include "cluster/topology/merge.h"

#include <optional>

#include "cluster/topology/departures.h"

namespace quoris::topology {

SetSetting handed_over(NodeNumber member) { return set_flag(kHandedOver.of(member)); }

bool has_handed_over(const ClusterMap& map, NodeNumber member) {
  return map.has(kHandedOver.of(member));
}

std::vector<NodeNumber> awaited_members(const ClusterMap& map) {
  std::vector<NodeNumber> awaited;
  for (const Member& member : map.members) {
    if (is_given_up(map, member) || has_handed_over(map, member.number)) continue;
    awaited.push_back(member.number);
  }
  return awaited;
}

MergeStep next_merge_step(const ClusterMap& map,
                          const std::function<bool(const Member&)>& can_merge) {
  MergeStep step;
  if (map.is_merging()) {
    step.awaited = awaited_members(map);
    if (step.awaited.empty()) step.changes.emplace_back(set_key(kDataSetting, kSharedData));
    return step;
  }
  if (map.shares_data()) {
    for (const Setting& setting : map.settings) {
      if (!kHandedOver.includes(setting.name)) continue;
      step.changes.emplace_back(SetSetting{.name = setting.name, .value = std::nullopt});
    }
    return step;
  }
  for (const Member& member : map.members) {
    if (!is_given_up(map, member) && !can_merge(member)) step.awaited.push_back(member.number);
  }
  if (step.awaited.empty()) step.changes.emplace_back(set_key(kDataSetting, kMergingData));
  return step;
}

}  // namespace quoris::topology
