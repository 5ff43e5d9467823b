#include "config/declared/configured_users.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "base/planted.h"
#include "config/declared/declaration.h"
#include "config/deleted_users.h"
#include "config/map_users.h"

namespace quoris::server {
namespace {

using access::UserConfiguration;
using topology::ClusterMap;
using topology::kAdoptedUsersSetting;
using topology::kConfiguredLinesSetting;
using topology::kConfiguredUsersSetting;
using topology::kUserDeclarersSetting;

static_assert((MapUsers::kUsersMax + 1) * access::kTagBytes <= topology::kSettingValueMax);

std::optional<std::string> declared_by(const ClusterMap& map, const topology::Member& member,
                                       std::string_view setting) {
  const topology::Declaration declaration =
      topology::declaration_of(map, member).value_or(topology::Declaration());
  const std::string* const value = topology::declared_value(declaration, setting);
  return value == nullptr ? std::nullopt : std::optional(*value);
}

// Releases before 0.7.0 had configured users, but did not record their lines.
bool lacks_line_record(const ClusterMap& map) {
  if (map.has(kConfiguredLinesSetting)) return false;
  const topology::Adopted adopted = topology::adopted_in(map).value_or(topology::Adopted());
  return map.has(kConfiguredUsersSetting) ||
         topology::declared_value(adopted.values, kUserLinesSetting) != nullptr;
}

// Without a record, a new line can't be told from one whose user a command has deleted. So no line
// counts as edited.
access::ConfiguredUsers last_configured(const ClusterMap& map, const UserConfiguration& own_users) {
  access::ConfiguredUsers last{.names = std::string(map.get(kConfiguredUsersSetting).value_or("")),
                               .lines = std::string(map.get(kConfiguredLinesSetting).value_or(""))};
  if (lacks_line_record(map) && !QUORIS_PLANTED("users: an upgrade applies all lines"))
    last.lines = access::configured_users_of(own_users.lines, own_users.opens_channels).lines;
  return last;
}

// The record of lines has this text's tag if the user was deleted while members declared `hash`.
std::string overridden_declaration(std::string_view name, std::string_view hash) {
  return fmt::format("deleted {} {}", name, hash);
}

// The record of lines has this text's tag if ACL LOAD ran while the member declared `hash`.
std::string outdated_declaration(const topology::Member& member, std::string_view hash) {
  return fmt::format("loaded {} {}", member.name, hash);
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

bool is_new(const ClusterMap& map, const UserConfiguration& own_users) {
  return map.get(kAdoptedUsersSetting) != hash_of_users(own_users.lines) &&
         (!own_users.lines.empty() || has_withdrawn_users(map));
}

enum class UserAgreement : uint8_t { none, running_members, all };

UserAgreement agreement_on(const ClusterMap& map, std::span<const std::string> lines) {
  const auto own = lines.empty() ? std::nullopt : std::optional(hash_of_users(lines));
  const std::string_view recorded = map.get(kConfiguredLinesSetting).value_or("");
  UserAgreement agreement = UserAgreement::all;
  // Lines that all their members declared before ACL LOAD must not undo it.
  bool is_current = !own || QUORIS_PLANTED("users: a member's death undoes ACL LOAD");
  for (const topology::Member& member : map.members) {
    if (!counts_for_adoption(member)) continue;
    if (declared_by(map, member, kUserLinesSetting) != own) {
      if (member.state != topology::MemberState::down) return UserAgreement::none;
      agreement = UserAgreement::running_members;
    } else if (own && !access::has_tag(recorded, outdated_declaration(member, *own))) {
      is_current = true;
    }
  }
  return is_current ? agreement : UserAgreement::none;
}

// Returns the changes that make the edit, and then record `users` and `adopted`.
std::vector<topology::MapChange> user_adoption(const ClusterMap& map, const access::UserEdit& edit,
                                               const access::ConfiguredUsers& users,
                                               const std::string& adopted) {
  if (!MapUsers::can_hold(access::after_edit(user_lines_in(map), edit))) return {};
  std::vector<topology::SetSetting> settings = settings_for(map, edit);
  settings.push_back(set_key(kConfiguredUsersSetting, users.names));
  settings.push_back(set_key(kConfiguredLinesSetting, users.lines));
  const topology::ReplaceSetting record = replace_key(map, kAdoptedUsersSetting, adopted);
  std::vector<topology::MapChange> changes;
  if (auto deletions = store_deletions(map, deletions_after(map, edit.removed)))
    changes.push_back(*std::move(deletions));
  // A former leader's delayed proposal must not undo a command that followed the adoption.
  for (topology::SetSetting& set : settings) {
    changes.emplace_back(topology::GuardedSetting{.name = std::move(set.name),
                                                  .value = std::move(set.value),
                                                  .guard = record.name,
                                                  .seen = record.seen});
  }
  changes.emplace_back(record);
  return changes;
}

// New users don't wait for a member that is down, because its removal needs a login.
std::vector<topology::MapChange> adopt_new_users(const ClusterMap& map,
                                                 const UserConfiguration& own_users) {
  if (own_users.lines.empty() || QUORIS_PLANTED("users: a new one waits for a dead member"))
    return {};
  const std::vector<std::string> present = user_lines_in(map);
  access::UserEdit edit{.lines = pending_user_edit(map, own_users).lines};
  std::erase_if(edit.lines, [&present](const std::string& line) {
    const std::string_view name = access::name_in_user_line(line);
    return name == access::User::kDefaultName || access::find_user_line(present, name) != nullptr;
  });
  if (edit.empty() && !lacks_line_record(map)) return {};
  access::ConfiguredUsers users = last_configured(map, own_users);
  const std::string names = access::configured_users_of(edit.lines, own_users.opens_channels).names;
  access::add_tags(users.names, names, topology::kSettingValueMax);
  access::add_tags(users.lines, access::tags_of_lines(edit.lines), topology::kSettingValueMax);
  // No configuration has this hash, so the rest of the edit stays due, and so does a rollback.
  return user_adoption(map, edit, users, "part of " + hash_of_users(own_users.lines));
}

// Adds what a map from before format 15 lacks, or what a member of such a release has left out.
std::optional<topology::MapChange> complete_user_records(const ClusterMap& map,
                                                         const UserConfiguration& own_users) {
  if (own_users.lines.empty() || !map.has(topology::kUsersSetting)) return std::nullopt;
  const std::vector<std::string> missing = missing_users(
      own_users.lines, user_lines_in(map), map.get(kConfiguredUsersSetting).value_or(""));
  const UserDeletions deletions = deletions_after(map, missing);
  // Deletions that don't fit would displace each other for ever.
  const bool fits = std::ranges::all_of(missing, [&deletions](const std::string& name) {
    return find_deletion(deletions, name) != nullptr;
  });
  if (auto change = store_deletions(map, deletions); change && fits) return change;
  const std::optional<std::string_view> recorded = map.get(kConfiguredLinesSetting);
  if (!recorded || is_new(map, own_users) ||
      recorded->contains(access::tag_of_channel_default(!own_users.opens_channels))) {
    return std::nullopt;
  }
  std::string tags(*recorded);
  access::add_tags(tags, access::tag_of_channel_default(own_users.opens_channels),
                   topology::kSettingValueMax);
  if (tags == *recorded) return std::nullopt;
  return replace_key(map, kConfiguredLinesSetting, tags);
}

}  // namespace

std::vector<topology::Setting> first_configured_users(const UserConfiguration& own_users) {
  if (own_users.lines.empty()) return {};
  const access::ConfiguredUsers users =
      access::configured_users_of(own_users.lines, own_users.opens_channels);
  return {first_setting(kConfiguredUsersSetting, users.names),
          first_setting(kConfiguredLinesSetting, users.lines),
          first_setting(kAdoptedUsersSetting, hash_of_users(own_users.lines)),
          first_setting(kUserDeclarersSetting, "")};
}

std::vector<topology::SetSetting> record_loaded_users(const ClusterMap& map,
                                                      std::span<const std::string> lines,
                                                      bool opens_channels) {
  access::ConfiguredUsers users = access::configured_users_of(lines, opens_channels);
  const std::string loaded = hash_of_users(lines);
  for (const topology::Member& member : map.members) {
    const std::optional<std::string> hash = declared_by(map, member, kUserLinesSetting);
    if (!hash || *hash == loaded || map.get(kAdoptedUsersSetting) == *hash) continue;
    access::add_tags(users.lines, access::tag_of(outdated_declaration(member, *hash)),
                     topology::kSettingValueMax);
  }
  const std::string declarers = user_declarers(map, map.get(kUserDeclarersSetting).value_or(""));
  return {set_key(kUserDeclarersSetting, declarers), set_key(kConfiguredUsersSetting, users.names),
          set_key(kConfiguredLinesSetting, users.lines)};
}

std::optional<topology::MapChange> record_saved_users(const ClusterMap& map,
                                                      const UserConfiguration& own_users,
                                                      std::span<const std::string> saved) {
  // Other members may still have the earlier lines, so those stay unless there is no room.
  const std::string earlier = last_configured(map, own_users).lines;
  std::string tags = access::tags_of_lines(saved);
  access::add_tags(tags, earlier, topology::kSettingValueMax);
  if (tags == earlier) return std::nullopt;
  return replace_key(map, kConfiguredLinesSetting, tags);
}

std::optional<topology::MapChange> record_earlier_edits(const ClusterMap& map,
                                                        const UserConfiguration& own_users,
                                                        std::span<const std::string> names,
                                                        std::span<const std::string> edited) {
  if (lacks_line_record(map) || QUORIS_PLANTED("users: an edit from before a deletion undoes it"))
    return std::nullopt;
  const std::string earlier = last_configured(map, own_users).lines;
  std::string tags = earlier;
  access::add_tags(tags, access::tags_of_lines(edited), topology::kSettingValueMax);
  // These tags stay until the next adoption, so they must leave room for the lines of new users.
  const size_t bytes_max = std::max(tags.size(), topology::kSettingValueMax / 2);
  for (const topology::Member& member : map.members) {
    const std::optional<std::string> hash = declared_by(map, member, kUserLinesSetting);
    if (!hash || map.get(kAdoptedUsersSetting) == *hash) continue;
    for (const std::string& name : names) {
      access::add_tags(tags, access::tag_of(overridden_declaration(name, *hash)), bytes_max);
    }
  }
  if (tags == earlier) return std::nullopt;
  return replace_key(map, kConfiguredLinesSetting, tags);
}

access::UserEdit pending_user_edit(const ClusterMap& map, const UserConfiguration& own_users) {
  // While the map has no users, each node uses its own.
  if (!map.has(topology::kUsersSetting) || !is_new(map, own_users)) return {};
  const access::ConfiguredUsers last = last_configured(map, own_users);
  access::UserEdit edit = access::edit_for_configuration(user_lines_in(map), own_users, last);
  std::erase_if(edit.lines, [&, hash = hash_of_users(own_users.lines)](const std::string& line) {
    return access::has_tag(last.lines,
                           overridden_declaration(access::name_in_user_line(line), hash));
  });
  // Without its line, the default user of a member without `requirepass` would need no password.
  const auto is_open = [&map](const topology::Member& member) {
    return counts_for_adoption(member) && !declared_by(map, member, kPasswordSetting);
  };
  if (std::ranges::any_of(map.members, is_open))
    std::erase(edit.removed, access::User::kDefaultName);
  return edit;
}

std::vector<topology::MapChange> adopt_users(const ClusterMap& map,
                                             const UserConfiguration& own_users) {
  if (auto change = complete_user_records(map, own_users)) return {*std::move(change)};
  const UserAgreement agreement =
      is_new(map, own_users) ? agreement_on(map, own_users.lines) : UserAgreement::none;
  std::vector<topology::MapChange> changes;
  if (agreement == UserAgreement::all) {
    access::UserEdit edit = pending_user_edit(map, own_users);
    if (!map.has(topology::kUsersSetting)) edit.lines = own_users.lines;
    changes = user_adoption(map, edit,
                            access::configured_users_of(own_users.lines, own_users.opens_channels),
                            hash_of_users(own_users.lines));
    if (changes.empty()) return {};
    changes.emplace_back(replace_key(map, kUserDeclarersSetting, user_declarers(map, "")));
    return changes;
  }
  const std::string_view recorded = map.get(kUserDeclarersSetting).value_or("");
  const std::string declarers = user_declarers(map, recorded);
  if (declarers != recorded) return {replace_key(map, kUserDeclarersSetting, declarers)};
  if (agreement == UserAgreement::running_members) return adopt_new_users(map, own_users);
  return {};
}

}  // namespace quoris::server
