#include "config/declared/migration.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/planted.h"
#include "cluster/topology/departures.h"
#include "config/declared/declaration.h"
#include "config/declared/overrides.h"
#include "config/declared/password_rotation.h"
#include "config/map_config.h"
#include "config/map_settings.h"

namespace quoris::server {
namespace {

using topology::Adopted;
using topology::ClusterMap;
using topology::kForgetAfterSetting;
using topology::kHealAfterSetting;
using topology::kHealingUnconfirmedSetting;
using topology::MapChange;
using topology::Setting;

struct OldDefault {
  std::string_view key;
  std::string_view value;
};

constexpr OldDefault kOldDefaults[] = {
    {kHealAfterSetting, "0"},                  // before 0.5.0
    {kForgetAfterSetting, "0"},                // before 0.5.0
    {topology::kSpreadReplicasSetting, "no"},  // before 0.3.0
};

bool lacks_healing_settings(const ClusterMap& map) {
  return !map.has(kHealAfterSetting) && !map.has(kForgetAfterSetting);
}

std::vector<MapChange> write_old_defaults(const ClusterMap& map) {
  std::vector<MapChange> changes;
  // The mark comes first, because the written values look like an operator's choice.
  if (lacks_healing_settings(map) && !map.has(kHealingUnconfirmedSetting)) {
    topology::SetSetting mark = set_flag(kHealingUnconfirmedSetting);
    changes.emplace_back(topology::GuardedSetting{.name = std::move(mark.name),
                                                  .value = std::move(mark.value),
                                                  .guard = std::string(kHealAfterSetting),
                                                  .seen = std::nullopt});
  }
  for (const OldDefault& old : kOldDefaults) {
    if (map.has(old.key)) continue;
    std::string value = QUORIS_PLANTED("declared: the migration writes the new defaults")
                            ? default_value(*find_setting(old.key))
                            : std::string(old.value);
    changes.emplace_back(topology::ReplaceSetting{
        .name = std::string(old.key), .seen = std::nullopt, .value = std::move(value)});
  }
  // This old default loses data, so the present one replaces it.
  if (const std::string_view key = topology::kOnDataLossSetting; !map.has(key)) {
    changes.emplace_back(topology::ReplaceSetting{.name = std::string(key),
                                                  .seen = std::nullopt,
                                                  .value = default_value(*find_setting(key))});
  }
  return changes;
}

// Releases before 0.5.0 ignored declarations, and commands may have overridden them long ago. So
// they are recorded as adopted without being applied.
std::vector<MapChange> record_ignored_declarations(const ClusterMap& map) {
  Adopted first;
  for (const Setting& declared : distinct_declarations(map)) {
    if (QUORIS_PLANTED("declared: an upgrade applies old declarations")) continue;
    if (declared.name == topology::kKeyGroupsSetting) continue;  // no older release had it
    // A local setting is adopted only unanimously, so one value is enough. It may have many.
    if (declared_kind(*find_setting(declared.name)) == DeclaredKind::local &&
        topology::declared_value(first.values, declared.name) != nullptr) {
      continue;
    }
    first.values.push_back(declared);
    if (declared.name == kPasswordSetting && lacks_password(map, declared.value)) {
      first.has_unapplied_password = true;
    }
  }
  std::vector<MapChange> changes;
  if (auto record = topology::record_adopted(map, first)) changes.push_back(*std::move(record));
  return changes;
}

// Release 0.5.0 announced fewer settings. If its declarations were recorded, the settings that a
// member announces after its upgrade would seem new, and undo commands.
bool awaits_fuller_declarations(const ClusterMap& map) {
  const auto is_awaited = [](const topology::Member& member) {
    return member.state != topology::MemberState::down && member.program.starts_with("0.5.");
  };
  return std::ranges::any_of(map.members, is_awaited) &&
         !QUORIS_PLANTED("declared: the migration records outdated declarations");
}

// The commands of releases before 0.6.0 didn't record the declarations that they overrode.
std::vector<MapChange> record_older_overrides(const ClusterMap& map, const Adopted& adopted) {
  std::vector<std::string> names;
  for (const ConfigEntry& entry : config_entries(map)) names.push_back(entry.name);
  for (const SettingRow& row : setting_rows()) {
    if (declared_kind(row) != DeclaredKind::cluster_wide) continue;
    const std::optional<std::string> value = value_in_map(map, row, topology::kNoNode);
    if (!value || adopted.has({.name = std::string(row.name), .value = *value})) continue;
    const bool was_declared = topology::declared_value(adopted.values, row.name) != nullptr;
    if (was_declared || !is_default_in_cluster(row, *value)) names.emplace_back(row.name);
  }
  if (QUORIS_PLANTED("declared: older overrides are not recorded")) names.clear();
  std::vector<MapChange> changes;
  if (auto record = record_override(map, names)) changes.push_back(*std::move(record));
  changes.emplace_back(set_flag(topology::kOverridesRecordedSetting));
  return changes;
}

}  // namespace

std::vector<MapChange> next_migration(const ClusterMap& map) {
  if (std::vector<MapChange> changes = write_old_defaults(map); !changes.empty()) return changes;
  const std::optional<Adopted> adopted = topology::adopted_in(map);
  if (!adopted) return record_ignored_declarations(map);
  if (map.has(topology::kOverridesRecordedSetting) || awaits_fuller_declarations(map)) return {};
  return record_older_overrides(map, *adopted);
}

bool has_adoption_records(const ClusterMap& map) {
  return map.has(topology::kOverridesRecordedSetting) && topology::adopted_in(map);
}

std::optional<std::string_view> implied_value(std::string_view key) {
  if (key == topology::kOnDataLossSetting) return topology::kContinueOnDataLoss;
  const auto* const old = std::ranges::find(kOldDefaults, key, &OldDefault::key);
  return old == std::end(kOldDefaults) ? std::nullopt : std::optional(old->value);
}

// A stored map may have the mark beside values that a member of 0.6.0 has set.
bool is_healing_unconfirmed(const ClusterMap& map) {
  return (map.has(kHealingUnconfirmedSetting) || lacks_healing_settings(map)) &&
         map.get(kHealAfterSetting).value_or(0) == 0 &&
         map.get(kForgetAfterSetting).value_or(0) == 0;
}

std::optional<MapChange> confirm_setting(const ClusterMap& map, std::string_view key) {
  const bool is_about_healing = key == kHealAfterSetting || key == kForgetAfterSetting;
  if (!is_about_healing || !map.has(kHealingUnconfirmedSetting)) return std::nullopt;
  return set_flag(kHealingUnconfirmedSetting, false);
}

}  // namespace quoris::server
