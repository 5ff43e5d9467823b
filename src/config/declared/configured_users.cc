#include "config/declared/configured_users.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/planted.h"
#include "config/declared/declaration.h"
#include "config/map_users.h"

namespace quoris::server {
namespace {

using topology::ClusterMap;
using topology::kAdoptedUsersSetting;
using topology::kConfiguredLinesSetting;
using topology::kConfiguredUsersSetting;
using topology::kUserDeclarersSetting;

static_assert(MapUsers::kUsersMax * access::kTagBytes <= topology::kSettingValueMax);

std::optional<std::string> declared_by(const ClusterMap& map, const topology::Member& member,
                                       std::string_view setting) {
  const topology::Declaration declaration =
      topology::declaration_of(map, member).value_or(topology::Declaration());
  const std::string* const value = topology::declared_value(declaration, setting);
  return value == nullptr ? std::nullopt : std::optional(*value);
}

// Releases before 0.7.0 recorded one hash of all lines. If that fits the lines of the recorded
// names, those are unchanged.
access::ConfiguredUsers last_configured(const ClusterMap& map,
                                        std::span<const std::string> own_users) {
  access::ConfiguredUsers last{.names = std::string(map.get(kConfiguredUsersSetting).value_or(""))};
  if (const auto lines = map.get(kConfiguredLinesSetting)) {
    last.lines = *lines;
    return last;
  }
  std::vector<std::string> known(own_users.begin(), own_users.end());
  const auto is_adopted = [&, adopted = topology::adopted_in(map).value_or(topology::Adopted())] {
    return adopted.has({.name = std::string(kUserLinesSetting), .value = hash_of_users(known)});
  };
  if (!is_adopted()) {
    std::erase_if(known, [&last](const std::string& line) {
      return !access::has_tag(last.names, access::name_in_user_line(line));
    });
  }
  if (is_adopted()) last.lines = access::configured_users_of(known).lines;
  return last;
}

// Returns the tags of the members that declare users, or did since the last adoption.
std::string user_declarers(const ClusterMap& map, std::string_view earlier) {
  std::string tags;
  for (const topology::Member& member : map.members) {
    if (tags.size() + access::kTagBytes > topology::kSettingValueMax) break;
    if (declared_by(map, member, kUserLinesSetting) || access::has_tag(earlier, member.identity))
      tags += access::tag_of(member.identity);
  }
  return tags;
}

// The users stay if the only members that had them in their configuration are gone.
bool has_withdrawn_users(const ClusterMap& map) {
  const std::optional<std::string_view> declarers = map.get(kUserDeclarersSetting);
  if (!declarers) return map.has(kConfiguredUsersSetting);
  return QUORIS_PLANTED("users: they leave with the only member that declared them") ||
         std::ranges::any_of(map.members, [&declarers](const topology::Member& member) {
           return counts_for_adoption(member) && access::has_tag(*declarers, member.identity);
         });
}

bool is_new(const ClusterMap& map, std::span<const std::string> own_users) {
  return map.get(kAdoptedUsersSetting) != hash_of_users(own_users) &&
         (!own_users.empty() || has_withdrawn_users(map));
}

bool do_all_declare(const ClusterMap& map, std::span<const std::string> own_users) {
  const auto own = own_users.empty() ? std::nullopt : std::optional(hash_of_users(own_users));
  return std::ranges::all_of(map.members, [&](const topology::Member& member) {
    return !counts_for_adoption(member) || declared_by(map, member, kUserLinesSetting) == own;
  });
}

}  // namespace

std::vector<topology::Setting> first_configured_users(std::span<const std::string> own_users) {
  if (own_users.empty()) return {};
  const access::ConfiguredUsers users = access::configured_users_of(own_users);
  return {first_setting(kConfiguredUsersSetting, users.names),
          first_setting(kConfiguredLinesSetting, users.lines),
          first_setting(kAdoptedUsersSetting, hash_of_users(own_users)),
          first_setting(kUserDeclarersSetting, "")};
}

std::vector<topology::SetSetting> record_loaded_users(const ClusterMap& map,
                                                      std::span<const std::string> lines) {
  const access::ConfiguredUsers users = access::configured_users_of(lines);
  const std::string declarers = user_declarers(map, map.get(kUserDeclarersSetting).value_or(""));
  return {set_key(kUserDeclarersSetting, declarers), set_key(kConfiguredUsersSetting, users.names),
          set_key(kConfiguredLinesSetting, users.lines)};
}

std::optional<topology::MapChange> record_saved_users(const ClusterMap& map,
                                                      std::span<const std::string> own_users,
                                                      std::span<const std::string> saved) {
  // Other members may still have the earlier lines, so those stay unless there is no room.
  const std::string earlier = last_configured(map, own_users).lines;
  const std::string added = access::configured_users_of(saved).lines;
  std::string tags = added;
  for (size_t at = 0; at < earlier.size(); at += access::kTagBytes) {
    const std::string_view tag = std::string_view(earlier).substr(at, access::kTagBytes);
    if (added.find(tag) == std::string::npos) tags += tag;
  }
  tags.resize(std::min<size_t>(tags.size(), MapUsers::kUsersMax * access::kTagBytes));
  if (tags == earlier) return std::nullopt;
  return replace_key(map, kConfiguredLinesSetting, tags);
}

access::UserEdit pending_user_edit(const ClusterMap& map, std::span<const std::string> own_users) {
  // While the map has no users, each node uses its own.
  if (!map.has(topology::kUsersSetting) || !is_new(map, own_users)) return {};
  access::UserEdit edit = access::edit_for_configuration(user_lines_in(map), own_users,
                                                         last_configured(map, own_users));
  // Without its line, the default user of a member without `requirepass` would need no password.
  const auto is_open = [&map](const topology::Member& member) {
    return counts_for_adoption(member) && !declared_by(map, member, kPasswordSetting);
  };
  if (std::ranges::any_of(map.members, is_open))
    std::erase(edit.removed, access::User::kDefaultName);
  return edit;
}

std::vector<topology::MapChange> adopt_users(const ClusterMap& map,
                                             std::span<const std::string> own_users) {
  if (!is_new(map, own_users) || !do_all_declare(map, own_users)) {
    const std::string_view recorded = map.get(kUserDeclarersSetting).value_or("");
    const std::string declarers = user_declarers(map, recorded);
    if (declarers == recorded) return {};
    return {replace_key(map, kUserDeclarersSetting, declarers)};
  }
  access::UserEdit edit = pending_user_edit(map, own_users);
  if (!map.has(topology::kUsersSetting)) edit.lines.assign(own_users.begin(), own_users.end());
  if (!MapUsers::can_hold(access::after_edit(user_lines_in(map), edit))) return {};
  std::vector<topology::SetSetting> settings = settings_for(map, edit);
  const access::ConfiguredUsers users = access::configured_users_of(own_users);
  settings.push_back(set_key(kConfiguredUsersSetting, users.names));
  settings.push_back(set_key(kConfiguredLinesSetting, users.lines));
  const topology::ReplaceSetting record =
      replace_key(map, kAdoptedUsersSetting, hash_of_users(own_users));
  std::vector<topology::MapChange> changes;
  changes.reserve(settings.size() + 2);
  // A former leader's delayed proposal must not undo a command that followed the adoption.
  for (topology::SetSetting& set : settings) {
    changes.emplace_back(topology::GuardedSetting{.name = std::move(set.name),
                                                  .value = std::move(set.value),
                                                  .guard = record.name,
                                                  .seen = record.seen});
  }
  changes.emplace_back(record);
  changes.emplace_back(replace_key(map, kUserDeclarersSetting, user_declarers(map, "")));
  return changes;
}

}  // namespace quoris::server
