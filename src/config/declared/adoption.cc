#include "config/declared/adoption.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/planted.h"
#include "base/text.h"
#include "cluster/topology/failure_domains.h"
#include "cluster/topology/key_groups.h"
#include "cluster/topology/operator_settings.h"
#include "cluster/topology/primary_rack.h"
#include "cluster/topology/split_policy.h"
#include "config/declared/configured_users.h"
#include "config/declared/declaration.h"
#include "config/declared/migration.h"
#include "config/declared/overrides.h"
#include "config/declared/password_rotation.h"
#include "config/map_config.h"
#include "config/map_settings.h"
#include "server/runtime/source_setting.h"

namespace quoris::server {
namespace {

using topology::Adopted;
using topology::ClusterMap;
using topology::Declaration;
using topology::MapChange;
using topology::Setting;

// Only a standby of Quoris can tell whether another address continues its history.
bool may_redirect_link(const ClusterMap& map) {
  const std::optional<SourceSetting> source = source_in(map);
  return source && source->is_guarded && !source->is_stopped && !source->is_promoting &&
         source->handover_id.empty() && !map.has(topology::kSourceLoadingSetting);
}

class Adopter {
 public:
  Adopter(const ClusterMap& map, const access::UserConfiguration& own_users)
      : map_(map), own_users_(own_users) {}

  [[nodiscard]] Adoption decide() {
    std::optional<Adopted> adopted = topology::adopted_in(map_);
    for (const topology::Member& member : map_.members) {
      if (!counts_for_adoption(member)) continue;
      std::optional<Declaration> declaration = topology::declaration_of(map_, member);
      // A node may have died while it joined, or stay down after an upgrade with a full stop.
      if (!declaration && member.state != topology::MemberState::down) return {};
      declarers_.push_back(
          {.member = &member, .values = std::move(declaration).value_or(Declaration())});
    }
    for (const Declarer& declarer : declarers_) {
      // It may yet inherit a placement.
      if (declarer.member->state == topology::MemberState::joining) continue;
      Adoption adoption = adopt_placement(declarer, adopted.has_value());
      if (!adoption.changes.empty()) return adoption;
    }
    std::vector<MapChange> migration = next_migration(map_);
    if (!migration.empty() || !has_adoption_records(map_)) return {.changes = std::move(migration)};
    adopted_ = *std::move(adopted);
    for (const Setting& declared : distinct_declarations(map_)) {
      Adoption adoption = adopt(declared);
      if (!adoption.changes.empty()) return adoption;
    }
    if (std::optional<MapChange> change = forget_abandoned_values(map_, adopted_)) {
      return {.changes = {*std::move(change)}};
    }
    Adoption users{.changes = adopt_users(map_, own_users_)};
    if (users.changes.size() > 1 && !pending_user_edit(map_, own_users_).empty())
      users.setting = "users";
    return users;
  }

 private:
  struct Declarer {
    const topology::Member* member = nullptr;
    Declaration values{};
  };

  [[nodiscard]] Adoption adopt_placement(const Declarer& declarer, bool applies) const {
    const topology::Member& member = *declarer.member;
    Declaration placement = topology::adopted_placement(map_, member);
    for (Setting& last : placement) {
      const std::string* const value = topology::declared_value(declarer.values, last.name);
      const SettingRow* const row = find_setting(last.name);
      if (row == nullptr || value == nullptr || *value == last.value) continue;
      last.value = *value;
      Adoption adoption;
      if (applies) adoption.changes = changes_to_set(map_, *row, member.number, *value);
      if (!adoption.changes.empty()) adoption.setting = last.name + " of " + member.name;
      adoption.changes.emplace_back(topology::record_placement(member, placement));
      return adoption;
    }
    return {};
  }

  [[nodiscard]] bool is_agreed(const Setting& declared, DeclaredKind kind) const {
    size_t count = 0;
    for (const Declarer& declarer : declarers_) {
      const std::string* const value = topology::declared_value(declarer.values, declared.name);
      if (value == nullptr) continue;
      if (*value == declared.value) {
        ++count;
      } else if (declarer.member->state == topology::MemberState::down) {
        if (!QUORIS_PLANTED("declared: a death completes a rollout")) return false;
      } else if (!QUORIS_PLANTED("declared: a majority overrules a running member")) {
        return false;
      }
    }
    const bool needs_all = kind == DeclaredKind::password || kind == DeclaredKind::local;
    return needs_all ? count == declarers_.size() : 2 * count > declarers_.size();
  }

  [[nodiscard]] Adoption adopt(const Setting& declared) const {
    const SettingRow& row = *find_setting(declared.name);
    const DeclaredKind kind = declared_kind(row);
    const bool is_new =
        !adopted_.has(declared) || QUORIS_PLANTED("declared: an old declaration undoes a command");
    if (!is_new || !is_agreed(declared, kind)) return {};
    std::optional<std::vector<MapChange>> changes = changes_for(row, declared);
    if (!changes) return {};
    Adopted next = adopted_;
    if (kind == DeclaredKind::password) {
      next.has_unapplied_password = false;
      for (const Setting& last : adopted_.values) {
        if (last.name == row.name) retire_password(next, last.value);
      }
    }
    std::erase_if(next.values, [&row](const Setting& last) { return last.name == row.name; });
    next.values.push_back(declared);
    std::string setting = changes->empty() ? "" : declared.name;
    return with_record({.setting = std::move(setting), .changes = *std::move(changes)}, next);
  }

  // Returns nothing if the declaration has to stay pending.
  [[nodiscard]] std::optional<std::vector<MapChange>> changes_for(const SettingRow& row,
                                                                  const Setting& declared) const {
    std::optional<MapChange> change;
    switch (declared_kind(row)) {
      case DeclaredKind::cluster_wide:
      case DeclaredKind::placement:
        if (value_in_map(map_, row, topology::kNoNode) == declared.value) break;
        if (!adoption_obstacle(map_, declared).empty()) return std::nullopt;
        return changes_to_set(map_, row, topology::kNoNode, declared.value);
      case DeclaredKind::password:
        change = replace_password(map_, adopted_, declared.value);
        break;
      case DeclaredKind::users:
        return std::nullopt;  // adopt_users() has records of its own
      case DeclaredKind::source:
        if (source_in_force(map_) == declared.value) break;
        if (adoption_obstacle(map_, declared).empty()) change = redirect_link(row, declared.value);
        if (!change) return std::nullopt;
        break;
      case DeclaredKind::local:
        change = unset_config_entry(declared);
        break;
    }
    std::vector<MapChange> changes;
    if (change) changes.push_back(*std::move(change));
    return changes;
  }

  [[nodiscard]] std::optional<MapChange> redirect_link(const SettingRow& row,
                                                       const std::string& address) const {
    SettingValues wanted;
    std::optional<SourceSetting> source = source_in(map_);
    if (!source || !parse_setting(row, wanted, words_of(row, address), false)) return std::nullopt;
    source->address = wanted.replicaof;
    source->other_addresses.clear();
    source->is_redirected = true;
    return claim_link(map_, *source, source->holder, source->boot);
  }

  // Without the entry, each node returns to its own value.
  [[nodiscard]] std::optional<MapChange> unset_config_entry(const Setting& declared) const {
    std::vector<ConfigEntry> entries = config_entries(map_);
    const auto overrides = [&declared](const ConfigEntry& entry) {
      return entry.name == declared.name && entry.value != declared.value;
    };
    if (std::erase_if(entries, overrides) == 0) return std::nullopt;
    return replace_key(map_, kClusterConfigSetting, entries);
  }

  [[nodiscard]] Adoption with_record(Adoption adoption, const Adopted& next) const {
    std::optional<MapChange> record = topology::record_adopted(map_, next);
    // A change that can't be recorded would be repeated after every command.
    if (!record) return {};
    const auto& guard = std::get<topology::ReplaceSetting>(*record);
    // A former leader's delayed proposal must not undo a command that followed the adoption.
    for (MapChange& change : adoption.changes) {
      const auto* const set = std::get_if<topology::SetSetting>(&change);
      if (set == nullptr) continue;
      change = topology::GuardedSetting{
          .name = set->name, .value = set->value, .guard = guard.name, .seen = guard.seen};
    }
    adoption.changes.push_back(*std::move(record));
    return adoption;
  }

  const ClusterMap& map_;
  const access::UserConfiguration& own_users_;
  std::vector<Declarer> declarers_;
  Adopted adopted_;
};

}  // namespace

Adoption next_adoption(const ClusterMap& map, const access::UserConfiguration& own_users) {
  const bool has_room = map.settings.size() + 3 <= topology::kSettingsMax;  // note, value, record
  if (!has_room || !map.is_founded()) return {};
  return Adopter(map, own_users).decide();
}

std::string_view adoption_obstacle(const ClusterMap& map, const Setting& declared) {
  const bool lowers_redundancy =
      (declared.name == "replication-factor" &&
       parse_int64(declared.value).value_or(0) < map.replication_wanted) ||
      (declared.name == topology::kSpreadReplicasSetting && declared.value == "no");
  if (lowers_redundancy && !QUORIS_PLANTED("declared: a declaration lowers redundancy")) {
    return "only CONFIG SET lowers redundancy";
  }
  if (declared.name == topology::kPrimaryRackSetting && !is_usable_rack(map, declared.value)) {
    return "no member is in that rack";
  }
  if (declared.name == topology::kKeyGroupsSetting) {
    const std::string_view obstacle = topology::key_groups_obstacle(map, declared.value);
    if (obstacle != topology::kKeyGroupsAreFixed) return obstacle;
    return "key groups can't change once the cluster is sharded, not even by command: configure "
           "the cluster's value again, or move the data to a standby that has the new groups";
  }
  if (declared.name != kSourceSetting) return {};
  if (declared.value == kNoDeclaredSource) return "only REPLICAOF NO ONE promotes a standby";
  return may_redirect_link(map) ? "" : "only the command REPLICAOF replaces a cluster's data";
}

std::string source_in_force(const ClusterMap& map) {
  const std::optional<SourceSetting> source = source_in(map);
  if (!source) return std::string(kNoDeclaredSource);
  return fmt::format("{} {}", source->address.host, source->address.port);
}

}  // namespace quoris::server
