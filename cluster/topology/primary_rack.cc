#include "cluster/topology/primary_rack.h"

#include <string_view>

#include "cluster/topology/operator_settings.h"

namespace quoris::topology {

std::vector<NodeNumber> preferred_primaries(const ClusterMap& map) {
  const std::string_view rack = map.get(kPrimaryRackSetting).value_or("");
  if (rack.empty()) return {};
  std::vector<NodeNumber> preferred;
  for (const Member& member : map.members) {
    if (rack_of(map, member) == rack) preferred.push_back(member.number);
  }
  return preferred;
}

}  // namespace quoris::topology
