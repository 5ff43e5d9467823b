// MapSettings: settings that the cluster's map has (rows with `in_map`), in force on this node.
//
// Some are the same on all nodes, two say what this node's place is. The map wins over what the
// start of a node was told, which a warning says; until somebody has set `consistency` or
// `repair-interval` for all, each node has its own.
#pragma once

#include <span>
#include <vector>

#include "base/ids.h"
#include "cluster/topology/cluster_map.h"
#include "server/settings/settings_table.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

class NodeContext;
struct Modules;

class MapSettings {
 public:
  // Both outlive this.
  MapSettings(Modules& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Takes over what a newer map says. REQUIRES: no command on data runs.
  void look();

 private:
  Modules& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
};

// One of the changes is about the map: the reply is written, or comes when the map has it. False:
// all of them are this node's own.
[[nodiscard]] bool set_in_map(NodeContext& context, std::span<const Settings::Change> changes);

// What the settings say for a cluster that this node founds.
[[nodiscard]] std::vector<topology::Setting> settings_to_found_with(const Settings& settings);

}  // namespace quoris::server
