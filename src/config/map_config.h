// MapConfig: applies the settings of CLUSTER CONFIG SET to this node.
//
// They are all stored in one setting of the cluster map, so a command changes all of its settings
// or none. A node applies an entry once per start, so a later CONFIG SET overrides it on that node.
// When an entry is removed, the node returns to the value that it had before.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "base/fields.h"
#include "base/ids.h"
#include "cluster/topology/cluster_map.h"
#include "server/settings/settings_table.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct NodeView;

using topology::kClusterConfigSetting;

struct ConfigEntry {
  std::string name;
  std::string value;  // as CONFIG GET shows it
  // The map version when it was set, so that nodes apply it again if the same value is set again.
  LogIndex version{0};

  bool operator==(const ConfigEntry&) const = default;
  static constexpr FieldList<&ConfigEntry::name, &ConfigEntry::value, &ConfigEntry::version>
      kFields{};
};

[[nodiscard]] std::vector<ConfigEntry> config_entries(const topology::ClusterMap& map);

// Lets the node's edge act on a setting that has just changed, if it needs to.
[[nodiscard]] Status apply_on_edge(NodeView& node, const SettingRow& row);

class MapConfig {
 public:
  // `node` and `cluster` must outlive this object.
  MapConfig(NodeView& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Applies the entries of a newer map. REQUIRES: no data command is running.
  void refresh();

  // Returns the version of the last map that was applied.
  [[nodiscard]] LogIndex seen() const { return seen_; }

  // Returns why this node could not apply the setting, or an empty string if it did.
  [[nodiscard]] std::string failure(const std::string& name) const;

 private:
  void apply(const std::string& name, const std::string& value);

  NodeView& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
  std::vector<ConfigEntry> applied_;
  std::map<std::string, std::string> own_values_;  // the values that the entries have replaced
  std::map<std::string, std::string> failures_;
};

}  // namespace quoris::server
