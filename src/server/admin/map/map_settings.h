// MapSettings: applies the settings stored in the cluster map (rows with `in_map`) to this node.
//
// Most are cluster-wide; `weight` and `rack` are per node. The map overrides a node's startup
// configuration, with a warning in the log. Each node uses its own `consistency` and
// `repair-interval` until they are set for the cluster.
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
  // `node` and `cluster` must outlive this object.
  MapSettings(Modules& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Applies the settings of a newer map. REQUIRES: no data command is running.
  void refresh();

 private:
  Modules& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
};

// Handles CONFIG SET if a change affects a setting in the map, and returns true; the reply is
// written at once or when the map has the change. Returns false if all changes are local.
[[nodiscard]] bool set_in_map(NodeContext& context, std::span<const Settings::Change> changes);

// Returns the initial map settings for a cluster that this node bootstraps.
[[nodiscard]] std::vector<topology::Setting> settings_to_found_with(const Settings& settings);

}  // namespace quoris::server
