#include "server/admin/declared/declaration.h"

#include <optional>
#include <utility>

#include "access/password.h"
#include "base/field_codec.h"
#include "base/join_strings.h"
#include "base/planted.h"
#include "server/admin/cluster_wide/cluster_config.h"
#include "server/admin/map/map_settings.h"
#include "server/runtime/source_setting.h"

namespace quoris::server {
namespace {

// Per member. A joining node gets the whole map in one message.
constexpr size_t kLocalDeclarationBytesMax = 512;

// An empty password or rack, and a weight or replication factor of 0, mean "not specified".
std::optional<std::string> value_to_declare(const SettingRow& row, const Settings& settings) {
  const SettingValues& values = settings.values();
  const DeclaredKind kind = declared_kind(row);
  if (kind == DeclaredKind::users) {
    return values.users.empty() ? std::nullopt : std::optional(hash_of_users(values.users));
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
  if (row.name == "user") return DeclaredKind::users;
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
  size_t room = kLocalDeclarationBytesMax;
  for (topology::Setting& declared : full_declaration(settings)) {
    const SettingRow& row = *find_setting(declared.name);
    if (declared_kind(row) == DeclaredKind::local) {
      const size_t bytes = declared.name.size() + declared.value.size();
      if (bytes > room || declared.value == default_value(row)) continue;
      room -= bytes;
    }
    announced.push_back(std::move(declared));
  }
  return announced;
}

std::vector<topology::Setting> adoption_at_bootstrap(const Settings& settings, bool has_data) {
  std::vector<topology::Setting> found;
  topology::Adopted adopted;
  for (topology::Setting& declared : declaration_to_announce(settings)) {
    const DeclaredKind kind = declared_kind(*find_setting(declared.name));
    if (kind == DeclaredKind::placement) continue;
    if (kind == DeclaredKind::source && declared.value != kNoDeclaredSource) {
      if (has_data && !QUORIS_PLANTED("declared: replicaof erases the first member's data")) {
        continue;
      }
      found.push_back({.name = std::string(kSourceSetting),
                       .value = format_source({.address = settings.values().replicaof})});
    }
    adopted.values.push_back(std::move(declared));
  }
  found.push_back(
      {.name = std::string(topology::kAdoptedSetting), .value = encode_fields(adopted)});
  return found;
}

bool counts_for_adoption(const topology::Member& member) {
  return !member.departs || member.state != topology::MemberState::down;
}

}  // namespace quoris::server
