#include "cluster/topology/failover_drill.h"

#include <fmt/format.h>

#include <string>

namespace quoris::topology {

namespace {

// The value is "<node> <boot> <map version>".
constexpr std::string_view kDrillSetting = "failover-drill";

std::string drill_prefix(NodeNumber node, BootNumber boot) {
  return fmt::format("{} {} ", raw(node), raw(boot));
}

}  // namespace

SetSetting record_drill(const ClusterMap& map, const Member& former_master) {
  return {.name = std::string(kDrillSetting),
          .value = drill_prefix(former_master.number, former_master.boot) +
                   std::to_string(raw(map.version))};
}

std::string_view drill_for(const ClusterMap& map, NodeNumber node, BootNumber boot) {
  const std::string* const value = map.find_setting(kDrillSetting);
  if (value == nullptr || !value->starts_with(drill_prefix(node, boot))) return {};
  return *value;
}

}  // namespace quoris::topology
