#include "config/declared/configured_users.h"

#include <algorithm>
#include <set>
#include <utility>

#include "access/password.h"
#include "base/join_strings.h"
#include "base/planted.h"
#include "config/declared/declaration.h"
#include "config/map_users.h"

namespace quoris::server {
namespace {

using topology::ClusterMap;

// The value is the concatenation of the users' tags, which are the start of their names' hashes.
constexpr std::string_view kConfiguredUsersSetting = "configured-users";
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
  if (const std::string* const tags = map.find_setting(kConfiguredUsersSetting)) {
    for (size_t at = 0; at < tags->size(); at += kUserTagBytes) {
      recorded.insert(std::string_view(*tags).substr(at, kUserTagBytes));
    }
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

std::optional<topology::MapChange> store_user_tags(const ClusterMap& map, std::string tags) {
  const std::string* const present = map.find_setting(kConfiguredUsersSetting);
  const bool is_stored = present != nullptr ? *present == tags : tags.empty();
  if (is_stored || tags.size() > topology::kSettingValueMax) return std::nullopt;
  return topology::ReplaceSetting{
      .name = std::string(kConfiguredUsersSetting),
      .seen = present != nullptr ? std::optional(*present) : std::nullopt,
      .value = std::move(tags)};
}

}  // namespace

topology::Setting first_configured_users(std::span<const std::string> own_users) {
  std::set<std::string> tags;
  for (const std::string& line : own_users) {
    tags.insert(access::hash_password(name_in_user_line(line)).substr(0, kUserTagBytes));
  }
  return {.name = std::string(kConfiguredUsersSetting), .value = join_strings(tags, "")};
}

std::optional<topology::MapChange> record_configured_users(const ClusterMap& map,
                                                           std::span<const std::string> own_users) {
  if (QUORIS_PLANTED("declared: configured users are not recorded")) return std::nullopt;
  std::string tags;
  for (const UserOrigin& user : origins_of_users(map, own_users)) {
    if (user.is_recorded || user.is_own) tags += user.tag;
  }
  return store_user_tags(map, std::move(tags));
}

std::optional<topology::MapChange> confirm_users(const ClusterMap& map,
                                                 std::span<const std::string> own_users,
                                                 std::span<const std::string> names) {
  std::string tags;
  for (const UserOrigin& user : origins_of_users(map, own_users)) {
    if (!user.is_recorded) continue;
    if (user.is_own || std::ranges::find(names, user.name) == names.end()) tags += user.tag;
  }
  return store_user_tags(map, std::move(tags));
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
