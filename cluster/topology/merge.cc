#include "cluster/topology/merge.h"

#include <fmt/format.h>

#include <optional>
#include <string_view>

#include "cluster/topology/departures.h"
#include "cluster/topology/member_settings.h"

namespace quoris::topology {

namespace {

std::string name_of(NodeNumber member) { return fmt::format("{}{}", kHandedOver, raw(member)); }

SetSetting data_is(std::string_view value) {
  return {.name = std::string(kDataSetting), .value = std::string(value)};
}

}  // namespace

SetSetting handed_over(NodeNumber member) { return {.name = name_of(member), .value = "yes"}; }

bool has_handed_over(const ClusterMap& map, NodeNumber member) {
  return map.find_setting(name_of(member)) != nullptr;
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
    if (step.awaited.empty()) step.changes.emplace_back(data_is(kSharedData));
    return step;
  }
  if (map.shares_data()) {
    for (const Setting& setting : map.settings) {
      if (!setting.name.starts_with(kHandedOver)) continue;
      step.changes.emplace_back(SetSetting{.name = setting.name, .value = std::nullopt});
    }
    return step;
  }
  for (const Member& member : map.members) {
    if (!is_given_up(map, member) && !can_merge(member)) step.awaited.push_back(member.number);
  }
  if (step.awaited.empty()) step.changes.emplace_back(data_is(kMergingData));
  return step;
}

}  // namespace quoris::topology
