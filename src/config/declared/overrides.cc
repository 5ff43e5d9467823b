#include "config/declared/overrides.h"

#include <algorithm>

#include "base/planted.h"
#include "config/declared/declaration.h"
#include "config/declared/password_rotation.h"
#include "config/map_config.h"

namespace quoris::server {

using topology::Adopted;
using topology::ClusterMap;
using topology::Declaration;
using topology::MapChange;
using topology::Setting;

std::optional<MapChange> record_override(const ClusterMap& map,
                                         std::span<const std::string> names) {
  const std::optional<Adopted> adopted = topology::adopted_in(map);
  if (!adopted || QUORIS_PLANTED("declared: a command records no declarations")) {
    return std::nullopt;
  }
  const auto is_set = [names](std::string_view name) {
    return std::ranges::find(names, name) != names.end();
  };
  const Declaration present = distinct_declarations(map);
  Adopted next = *adopted;
  // A password stays until it can be retired.
  std::erase_if(next.values, [&](const Setting& last) {
    return is_set(last.name) && last.name != kPasswordSetting &&
           std::ranges::count(present, last) == 0;
  });
  for (const Setting& declared : present) {
    if (is_set(declared.name) && !next.has(declared)) next.values.push_back(declared);
  }
  if (is_set(kPasswordSetting)) next.has_unapplied_password = false;
  return next == *adopted ? std::nullopt : topology::record_adopted(map, next);
}

std::optional<MapChange> forget_abandoned_values(const ClusterMap& map, const Adopted& adopted) {
  const Declaration present = distinct_declarations(map);
  const std::vector<ConfigEntry> entries = config_entries(map);
  const auto is_abandoned = [&](const Setting& last) {
    const SettingRow* const row = find_setting(last.name);
    if (row == nullptr || std::ranges::count(present, last) > 0) return false;
    // The next rotation has to remove a password that still works.
    if (last.name == kPasswordSetting && !lacks_password(map, last.value)) return false;
    if (declared_kind(*row) == DeclaredKind::local &&
        std::ranges::count(entries, last.name, &ConfigEntry::name) == 0) {
      return true;
    }
    return std::ranges::any_of(present, [&](const Setting& declared) {
      return declared.name == last.name && adopted.has(declared);
    });
  };
  Adopted next = adopted;
  for (const Setting& last : adopted.values) {
    if (!is_abandoned(last)) continue;
    std::erase(next.values, last);
    if (last.name == kPasswordSetting) retire_password(next, last.value);
  }
  return next == adopted ? std::nullopt : topology::record_adopted(map, next);
}

}  // namespace quoris::server
