#include "config/declared/password_rotation.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/planted.h"
#include "config/declared/declaration.h"
#include "config/map_users.h"

namespace quoris::server {

std::vector<std::string> pending_passwords(const topology::ClusterMap& map,
                                           const std::string& own) {
  const std::optional<topology::Adopted> adopted = topology::adopted_in(map);
  if (!adopted) return {};
  std::set<std::string> pending;
  std::map<std::string, size_t> declarers;
  if (!own.empty()) pending.insert(own);
  for (const topology::Member& member : map.members) {
    const auto declaration = topology::declaration_of(map, member);
    if (!declaration || !counts_for_adoption(member)) continue;
    const std::string* const password = topology::declared_value(*declaration, kPasswordSetting);
    if (password == nullptr) continue;
    ++declarers[*password];
    if (member.state != topology::MemberState::down ||
        QUORIS_PLANTED("declared: a dead member's password works")) {
      pending.insert(*password);
    }
  }
  for (const topology::Setting& setting : adopted->values) {
    if (setting.name == kPasswordSetting) pending.erase(setting.value);
  }
  if (!QUORIS_PLANTED("declared: one restart revives an old password")) {
    for (const std::string& retired : adopted->retired_passwords) {
      if (2 * declarers[retired] <= map.members.size()) pending.erase(retired);
    }
  }
  return {pending.begin(), pending.end()};
}

bool lacks_password(const topology::ClusterMap& map, const std::string& password) {
  const std::optional<access::User> user = default_user_in(map);
  return user && std::ranges::count(user->password_hashes(), password) == 0;
}

std::optional<topology::MapChange> replace_password(const topology::ClusterMap& map,
                                                    const topology::Adopted& adopted,
                                                    const std::string& password) {
  std::vector<std::string> rules;
  // If `requirepass` was never applied, the password to replace is unknown, so all go.
  bool replaces_all = adopted.has_unapplied_password && lacks_password(map, password);
  for (const topology::Setting& setting : adopted.values) {
    if (setting.name != kPasswordSetting) continue;
    rules.push_back('!' + setting.value);
    if (!lacks_password(map, setting.value)) replaces_all = false;
  }
  if (replaces_all) rules.emplace_back("resetpass");
  rules.push_back('#' + password);
  return change_default_user(map, rules);
}

void retire_password(topology::Adopted& adopted, const std::string& password) {
  constexpr size_t kRetiredMax = 12;  // they share one setting of the map with the adopted values
  std::vector<std::string>& retired = adopted.retired_passwords;
  if (retired.size() >= kRetiredMax) retired.erase(retired.begin());
  retired.push_back(password);
}

}  // namespace quoris::server
