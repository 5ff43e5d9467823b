#include "cluster/topology/failover_drill.h"

#include <fmt/format.h>

#include <string>

namespace quoris::topology {

namespace {

std::string drill_prefix(NodeNumber node, BootNumber boot) {
  return fmt::format("{} {} ", raw(node), raw(boot));
}

}  // namespace

SetSetting record_drill(const ClusterMap& map, const Member& former_master) {
  return set_key(kDrillSetting, drill_prefix(former_master.number, former_master.boot) +
                                    std::to_string(raw(map.version)));
}

std::string_view drill_for(const ClusterMap& map, NodeNumber node, BootNumber boot) {
  const std::string_view value = map.get(kDrillSetting).value_or("");
  return value.starts_with(drill_prefix(node, boot)) ? value : std::string_view();
}

}  // namespace quoris::topology
