#include "config/map_config.h"

#include <algorithm>
#include <array>
#include <utility>

#include "cluster/member/member.h"
#include "server/settings/client_port.h"
#include "view/node_view.h"

namespace quoris::server {

std::vector<ConfigEntry> config_entries(const topology::ClusterMap& map) {
  return map.get(kClusterConfigSetting).value_or(std::vector<ConfigEntry>());
}

Status apply_on_edge(NodeView& node, const SettingRow& row) {
  if (!row.has(on_edge)) return ok();
  const SettingValues& values = node.runtime.values();
  if (row.name == "cluster-client-mode" && values.cluster_client_mode == ClusterClientMode::slots &&
      !values.key_groups.empty()) {
    return Error{Errc::invalid_argument, std::string(kGroupsExcludeSlots)};
  }
  return node.runtime.edge().apply_setting(row.name, node.runtime.values());
}

void MapConfig::refresh() {
  const topology::ClusterMap& map = cluster_.map();
  if (map.version == seen_ || map.find(cluster_.number()) == nullptr) return;
  seen_ = map.version;
  std::vector<ConfigEntry> entries = config_entries(map);
  if (entries == applied_) return;
  for (const ConfigEntry& old : applied_) {
    if (std::ranges::find(entries, old.name, &ConfigEntry::name) != entries.end()) continue;
    const auto own = own_values_.extract(old.name);
    if (!own.empty()) apply(old.name, own.mapped());
  }
  for (const ConfigEntry& entry : entries) {
    if (std::ranges::find(applied_, entry) != applied_.end()) continue;
    const auto own = node_.runtime.settings().get(std::array{std::string_view(entry.name)});
    if (!own.empty()) own_values_.try_emplace(entry.name, own.front().second);
    apply(entry.name, entry.value);
  }
  applied_ = std::move(entries);
  node_.owner.settings_changed();
}

void MapConfig::apply(const std::string& name, const std::string& value) {
  Log& log = node_.runtime.log();
  const SettingRow* changed = nullptr;
  const std::array changes{Settings::Change{.name = name, .value = value}};
  const Status status = node_.runtime.settings().change(changes, [&](const SettingRow& row) {
    changed = &row;
    return apply_on_edge(node_, row);
  });
  failures_.erase(name);
  if (!status) {
    failures_[name] = status.error().message;
    log.write(LogLevel::warning,
              "CLUSTER CONFIG: cannot apply {} on this node, which keeps its old value: {}. "
              "Correct the cause, or set another value",
              name, status.error().message);
  } else if (changed != nullptr) {
    log.write(changed->has(protects) ? LogLevel::warning : LogLevel::notice,
              "CLUSTER CONFIG: {} is now {}", name, shown_word(value));
  }
}

std::string MapConfig::failure(const std::string& name) const {
  const auto found = failures_.find(name);
  return found == failures_.end() ? std::string() : found->second;
}

}  // namespace quoris::server
