#include "config/declared/declaration.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "access/password.h"
#include "base/field_codec.h"
#include "base/join_strings.h"
#include "base/key_layout.h"
#include "base/planted.h"
#include "config/cluster_config.h"
#include "config/declared/configured_users.h"
#include "config/declared/overrides.h"
#include "config/map_settings.h"
#include "config/start_users.h"
#include "server/runtime/source_setting.h"

namespace quoris::server {
namespace {

// The adopted values share one setting of the map with the retired passwords.
constexpr size_t kLocalDeclarationBytesMax = topology::kSettingValueMax / 2;

// An empty password or rack, and a weight or replication factor of 0, mean "not specified".
std::optional<std::string> value_to_declare(const SettingRow& row, const Settings& settings) {
  const SettingValues& values = settings.values();
  const DeclaredKind kind = declared_kind(row);
  if (kind == DeclaredKind::users) {
    if (values.users.empty()) return std::nullopt;
    return hash_of_users(user_configuration(values).lines);
  }
  if (!settings.is_given(row.name)) return std::nullopt;
  if (kind == DeclaredKind::local && !can_be_cluster_wide(row)) return std::nullopt;
  std::string value = format_setting(row, values);
  if (kind == DeclaredKind::source) {
    if (values.replicaof.host.size() > topology::kHostMax) return std::nullopt;
    return value.empty() ? std::string(kNoDeclaredSource) : value;
  }
  if (kind == DeclaredKind::password) {
    return value.empty() ? std::nullopt : std::optional(access::hash_password(value));
  }
  if ((row.is_fixed() || kind == DeclaredKind::placement) && value == default_value(row)) {
    return std::nullopt;
  }
  return value;
}

}  // namespace

DeclaredKind declared_kind(const SettingRow& row) {
  if (row.name == kPasswordSetting) return DeclaredKind::password;
  if (row.name == kUserLinesSetting) return DeclaredKind::users;
  if (row.name == kSourceSetting) return DeclaredKind::source;
  if (row.name == "rack" || row.name == "weight") return DeclaredKind::placement;
  return row.has(in_map) ? DeclaredKind::cluster_wide : DeclaredKind::local;
}

std::string hash_of_users(std::span<const std::string> lines) {
  return access::hash_password(join_strings(lines, "\n"));
}

topology::Declaration full_declaration(const Settings& settings) {
  topology::Declaration declaration;
  for (const SettingRow& row : setting_rows()) {
    if (std::optional<std::string> value = value_to_declare(row, settings)) {
      declaration.push_back({.name = std::string(row.name), .value = *std::move(value)});
    }
  }
  return declaration;
}

topology::Declaration declaration_to_announce(const Settings& settings) {
  topology::Declaration announced;
  static_assert(KeyLayout::kTextBytesMax < kLocalDeclarationBytesMax);
  size_t room = kLocalDeclarationBytesMax - settings.values().key_groups.size();
  topology::Declaration all = full_declaration(settings);
  std::stable_partition(all.begin(), all.end(), [](const topology::Setting& declared) {
    return declared.value != default_value(*find_setting(declared.name));
  });
  for (topology::Setting& declared : all) {
    const SettingRow& row = *find_setting(declared.name);
    if (declared_kind(row) == DeclaredKind::local) {
      const size_t bytes = encode_fields(declared).size();
      if (bytes > room) continue;
      room -= bytes;
    }
    announced.push_back(std::move(declared));
  }
  return announced;
}

std::vector<topology::Setting> adoption_at_bootstrap(const Settings& settings, bool has_data) {
  std::vector<topology::Setting> found =
      first_configured_users(user_configuration(settings.values()));
  topology::Adopted adopted;
  for (topology::Setting& declared : declaration_to_announce(settings)) {
    const DeclaredKind kind = declared_kind(*find_setting(declared.name));
    if (kind == DeclaredKind::placement) continue;
    if (kind == DeclaredKind::source && declared.value != kNoDeclaredSource) {
      if (has_data && !QUORIS_PLANTED("declared: replicaof erases the first member's data")) {
        continue;
      }
      found.push_back(
          first_setting(kSourceSetting, format_source({.address = settings.values().replicaof})));
    }
    adopted.values.push_back(std::move(declared));
  }
  found.push_back(first_setting(topology::kAdoptedSetting, adopted));
  found.push_back(first_setting(kOverridesRecordedSetting, {}));
  return found;
}

topology::Declaration distinct_declarations(const topology::ClusterMap& map) {
  topology::Declaration distinct;
  for (const topology::Member& member : map.members) {
    std::optional<topology::Declaration> declaration = topology::declaration_of(map, member);
    if (!declaration) continue;
    for (topology::Setting& declared : *declaration) {
      if (std::ranges::find(distinct, declared) != distinct.end()) continue;
      const SettingRow* const row = find_setting(declared.name);
      if (row == nullptr || declared_kind(*row) == DeclaredKind::placement) continue;
      distinct.push_back(std::move(declared));
    }
  }
  return distinct;
}

bool is_default_in_cluster(const SettingRow& row, std::string_view value) {
  return value == (row.name == "replication-factor"
                       ? std::to_string(topology::kReplicationFactorDefault)
                       : default_value(row));
}

bool counts_for_adoption(const topology::Member& member) {
  return !member.departs || member.state != topology::MemberState::down;
}

}  // namespace quoris::server
