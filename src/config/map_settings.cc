#include "config/map_settings.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "cluster/member/member.h"
#include "cluster/topology/formation.h"
#include "cluster/topology/key_groups.h"
#include "cluster/topology/operator_settings.h"
#include "config/declared/migration.h"
#include "config/declared/overrides.h"
#include "config/map_users.h"
#include "config/start_users.h"
#include "server/exec/node_context.h"
#include "server/settings/client_port.h"
#include "view/map_changes.h"
#include "view/node_view.h"

namespace quoris::server {
namespace {

using topology::ClusterMap;
using topology::PlacementSetting;

// Returns the topology change for a setting that causes rebalancing, or nullopt for other settings.
std::optional<PlacementSetting> placement_setting_of(const SettingRow& row, NodeNumber self) {
  if (row.name == "replication-factor")
    return PlacementSetting{.kind = PlacementSetting::Kind::replication_factor};
  if (row.name == "weight")
    return PlacementSetting{.kind = PlacementSetting::Kind::weight, .node = self};
  if (row.name == "rack")
    return PlacementSetting{.kind = PlacementSetting::Kind::rack, .node = self};
  return std::nullopt;
}

// The map stores rebalance-rate under its first name.
std::string_view name_in_map(const SettingRow& row) {
  return row.name == "rebalance-rate" ? topology::kMoveRateSetting : row.name;
}

std::vector<ChangeStep> steps_to(const SettingRow& row, NodeNumber member,
                                 const std::string& value) {
  const std::optional<PlacementSetting> found = placement_setting_of(row, member);
  if (!found) {
    const topology::SetSetting change{.name = std::string(name_in_map(row)), .value = value};
    const ChangeStep set = [change](const ClusterMap& map) -> std::optional<topology::MapChange> {
      // Even an empty value would raise the directories' data format.
      if (change.name == topology::kKeyGroupsSetting && change.value == key_groups_of(map))
        return std::nullopt;
      return change;
    };
    return {set, [name = row.name](const ClusterMap& map) { return confirm_setting(map, name); }};
  }
  const PlacementSetting placement{.kind = found->kind, .node = found->node, .value = value};
  return {[placement](const ClusterMap& map) { return note_before(map, placement); },
          [placement](const ClusterMap& map) -> std::optional<topology::MapChange> {
            if (present_value(map, placement) == placement.value) return std::nullopt;
            return change_to(placement);
          }};
}

}  // namespace

std::string default_value(const SettingRow& row) {
  static const SettingValues defaults;
  return format_setting(row, defaults);
}

bool is_usable_rack(const ClusterMap& map, std::string_view rack) {
  return rack.empty() || std::ranges::any_of(map.members, [&](const topology::Member& member) {
           return topology::rack_of(map, member) == rack;
         });
}

std::vector<topology::MapChange> changes_to_set(const ClusterMap& map, const SettingRow& row,
                                                NodeNumber member, const std::string& value) {
  std::vector<topology::MapChange> changes;
  if (value_in_map(map, row, member) == value) return changes;
  for (const ChangeStep& step : steps_to(row, member, value)) {
    if (std::optional<topology::MapChange> change = step(map))
      changes.push_back(*std::move(change));
  }
  return changes;
}

std::optional<std::string> value_in_map(const ClusterMap& map, const SettingRow& row,
                                        NodeNumber self) {
  if (const std::optional<PlacementSetting> placement = placement_setting_of(row, self))
    return present_value(map, *placement);
  if (const std::string* value = map.find_setting(name_in_map(row))) return *value;
  if (const auto value = implied_value(row.name)) return std::string(*value);
  // The leader reads these settings only from the map, so a missing entry means the default.
  if (name_in_map(row) == topology::kMoveRateSetting ||
      row.name == topology::kDegradedLatencySetting || row.name == topology::kAutoSplitSetting ||
      row.name == topology::kPrimaryRackSetting || row.name == topology::kKeyGroupsSetting ||
      (row.name == topology::kBootstrapExpectSetting && topology::is_forming(map))) {
    return default_value(row);
  }
  return std::nullopt;
}

void MapSettings::refresh() {
  const ClusterMap& map = cluster_.map();
  if (map.version == seen_ || map.find(cluster_.number()) == nullptr) return;
  const bool is_first = std::exchange(seen_, map.version) == LogIndex{0};
  bool has_changed = false;
  for (const SettingRow& row : setting_rows()) {
    if (!row.has(in_map)) continue;
    const std::optional<std::string> value = value_in_map(map, row, cluster_.number());
    const std::string own = format_setting(row, node_.runtime.values());
    if (!value || *value == own || !node_.runtime.settings().take_over(row, *value)) continue;
    has_changed = true;
    if (!is_first) {
      node_.runtime.log().write(LogLevel::notice, "cluster: the setting {} is now {}", row.name,
                                shown_word(*value));
    }
  }
  if (has_changed) node_.owner.settings_changed();
}

bool set_in_map(ContextOf<NodeView> context, std::span<const Settings::Change> changes) {
  NodeView& node = context.node();
  const member::Member* cluster = node.runtime.cluster();
  if (cluster == nullptr || !cluster->is_member()) return false;
  const Settings::Change* shared = nullptr;
  size_t count = 0;
  for (const Settings::Change& change : changes) {
    const SettingRow* row = find_setting(change.name);
    if (row != nullptr && change.value == format_setting(*row, node.runtime.values())) continue;
    ++count;
    if (row != nullptr && row->has(in_map)) shared = &change;
  }
  if (shared == nullptr) return false;
  change_in_map(context, *shared, count == 1);
  return true;
}

void change_in_map(ContextOf<NodeView> context, const Settings::Change& wanted, bool is_alone,
                   std::function<void(const ChangeDone&)> then) {
  NodeView& node = context.node();
  const member::Member& cluster = *node.runtime.cluster();
  const auto refuse = [&](std::string_view reason) {
    context.reply().error(config_set_failed(wanted.name, reason).message);
  };
  if (!is_alone) return refuse("it is stored in the cluster map: set it in a separate command");
  if (!context.may_block())
    return refuse("it is stored in the cluster map, and can't be changed inside MULTI");
  const Result<std::string> value = node.runtime.settings().parsed(wanted);
  if (!value) return context.reply().error(value.error().message);
  const SettingRow& row = *find_setting(wanted.name);
  const std::optional<PlacementSetting> placement = placement_setting_of(row, cluster.number());
  if (placement && placement->kind != PlacementSetting::Kind::rack && *value == "0") {
    return refuse("argument must be at least 1");
  }
  if (row.name == topology::kPrimaryRackSetting && !is_usable_rack(cluster.map(), *value)) {
    return refuse("no member is in that rack");
  }
  if (row.name == topology::kKeyGroupsSetting) {
    const std::string_view obstacle = topology::key_groups_obstacle(cluster.map(), *value);
    if (!obstacle.empty()) return refuse(obstacle);
    if (!value->empty() && serves_slots(node.runtime.values())) return refuse(kGroupsExcludeSlots);
  }
  std::vector<ChangeStep> steps = steps_to(row, cluster.number(), *value);
  steps.insert(steps.begin(), [names = std::array{std::string(row.name)}](const ClusterMap& map) {
    return record_override(map, names);
  });
  change_map(context, std::move(steps), {}, std::move(then));
}

std::vector<topology::Setting> settings_to_found_with(const Settings& settings) {
  std::vector<topology::Setting> found{topology::forming_marker()};
  for (const SettingRow& row : setting_rows()) {
    const bool is_of_all = row.has(in_map) && !placement_setting_of(row, topology::kNoNode);
    const bool is_recorded = settings.is_given(row.name) || implied_value(row.name).has_value();
    if (!is_of_all || !is_recorded) continue;
    if (row.name == topology::kKeyGroupsSetting && settings.values().key_groups.empty()) continue;
    found.push_back(
        {.name = std::string(name_in_map(row)), .value = format_setting(row, settings.values())});
  }
  for (topology::Setting& user : users_to_found_with(user_configuration(settings.values()).lines)) {
    found.push_back(std::move(user));
  }
  return found;
}

}  // namespace quoris::server
