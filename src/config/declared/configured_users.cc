#include "config/declared/configured_users.h"

#include <algorithm>
#include <set>

#include "access/password.h"
#include "base/join_strings.h"
#include "base/planted.h"
#include "config/declared/declaration.h"
#include "config/map_users.h"

namespace quoris::server {
namespace {

using topology::ClusterMap;
using topology::kConfiguredUsersSetting;

// A user's tag is the start of its name's hash.
constexpr size_t kUserTagBytes = 8;
static_assert(MapUsers::kUsersMax * kUserTagBytes <= topology::kSettingValueMax);

struct UserOrigin {
  std::string_view name{};
  std::string_view tag{};
  bool is_recorded = false;
  bool is_own = false;
};

std::vector<UserOrigin> origins_of_users(const ClusterMap& map,
                                         std::span<const std::string> own_users) {
  std::set<std::string_view> recorded;
  const std::string_view tags = map.get(kConfiguredUsersSetting).value_or("");
  for (size_t at = 0; at < tags.size(); at += kUserTagBytes) {
    recorded.insert(tags.substr(at, kUserTagBytes));
  }
  std::set<std::string_view> own;
  for (const std::string& line : own_users) own.insert(name_in_user_line(line));
  std::vector<UserOrigin> origins;
  for (const StoredUser& user : stored_users(map)) {
    const std::string_view tag = user.name_hash.substr(0, kUserTagBytes);
    origins.push_back({.name = user.name,
                       .tag = tag,
                       .is_recorded = recorded.contains(tag),
                       .is_own = own.contains(user.name)});
  }
  return origins;
}

std::optional<topology::MapChange> store_user_tags(const ClusterMap& map, std::string_view tags) {
  const bool is_stored = map.get(kConfiguredUsersSetting).value_or("") == tags;
  if (is_stored || tags.size() > topology::kSettingValueMax) return std::nullopt;
  return replace_key(map, kConfiguredUsersSetting, tags);
}

}  // namespace

topology::Setting first_configured_users(std::span<const std::string> own_users) {
  std::set<std::string> tags;
  for (const std::string& line : own_users) {
    tags.insert(access::hash_password(name_in_user_line(line)).substr(0, kUserTagBytes));
  }
  return first_setting(kConfiguredUsersSetting, join_strings(tags, ""));
}

std::optional<topology::MapChange> record_configured_users(const ClusterMap& map,
                                                           std::span<const std::string> own_users) {
  if (QUORIS_PLANTED("declared: configured users are not recorded")) return std::nullopt;
  std::string tags;
  for (const UserOrigin& user : origins_of_users(map, own_users)) {
    if (user.is_recorded || user.is_own) tags += user.tag;
  }
  return store_user_tags(map, tags);
}

std::optional<topology::MapChange> confirm_users(const ClusterMap& map,
                                                 std::span<const std::string> own_users,
                                                 std::span<const std::string> names) {
  std::string tags;
  for (const UserOrigin& user : origins_of_users(map, own_users)) {
    if (!user.is_recorded) continue;
    if (user.is_own || std::ranges::find(names, user.name) == names.end()) tags += user.tag;
  }
  return store_user_tags(map, tags);
}

std::vector<std::string_view> undeclared_users(const ClusterMap& map,
                                               std::span<const std::string> own_users) {
  std::vector<std::string_view> names;
  for (const UserOrigin& user : origins_of_users(map, own_users)) {
    if (user.is_recorded && !user.is_own) names.push_back(user.name);
  }
  if (names.empty()) return names;
  const std::string own_hash = hash_of_users(own_users);
  for (const topology::Member& member : map.members) {
    if (!counts_for_adoption(member)) continue;
    const auto declaration = topology::declaration_of(map, member);
    if (!declaration) return {};
    const std::string* const hash = topology::declared_value(*declaration, kUserLinesSetting);
    if (hash != nullptr && *hash != own_hash) return {};
  }
  return names;
}

}  // namespace quoris::server
