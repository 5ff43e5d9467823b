// MapSettings: applies the settings stored in the cluster map (rows with `in_map`) to this node.
//
// Most are cluster-wide; `weight` and `rack` are per node. The map overrides a node's startup
// configuration until that is adopted (../declared). Each node uses its own `consistency` and
// `repair-interval` until they are set for the cluster.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/ids.h"
#include "cluster/topology/cluster_map.h"
#include "server/exec/node_context.h"
#include "server/settings/settings_table.h"
#include "view/map_changes.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct NodeView;

class MapSettings {
 public:
  // `node` and `cluster` must outlive this object.
  MapSettings(NodeView& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Applies the settings of a newer map. REQUIRES: no data command is running.
  void refresh();

 private:
  NodeView& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
};

// Handles CONFIG SET if a change affects a setting in the map, and returns true; the reply is
// written at once or when the map has the change. Returns false if all changes are local.
[[nodiscard]] bool set_in_map(ContextOf<NodeView> context,
                              std::span<const Settings::Change> changes);

// Changes one setting that has `in_map`, and replies. `is_alone`: the command changes no other
// setting. `then` is that of change_map(). REQUIRES: this node is a member.
void change_in_map(ContextOf<NodeView> context, const Settings::Change& wanted, bool is_alone,
                   std::function<void(const ChangeDone&)> then = {});

// Returns the setting's value in the map, or nullopt if each node uses its own value.
[[nodiscard]] std::optional<std::string> value_in_map(const topology::ClusterMap& map,
                                                      const SettingRow& row, NodeNumber self);

// Returns the changes that CONFIG SET on `member` would make, or none if the map has that value.
[[nodiscard]] std::vector<topology::MapChange> changes_to_set(const topology::ClusterMap& map,
                                                              const SettingRow& row,
                                                              NodeNumber member,
                                                              const std::string& value);

// True if `primary-rack` may have this value.
[[nodiscard]] bool is_usable_rack(const topology::ClusterMap& map, std::string_view rack);

[[nodiscard]] std::string default_value(const SettingRow& row);

// Returns the initial map settings for a cluster that this node bootstraps.
[[nodiscard]] std::vector<topology::Setting> settings_to_found_with(const Settings& settings);

}  // namespace quoris::server
