#include "config/declared/differences.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/join_strings.h"
#include "cluster/topology/formation.h"
#include "config/declared/adoption.h"
#include "config/declared/configured_users.h"
#include "config/declared/declaration.h"
#include "config/map_config.h"
#include "config/map_settings.h"
#include "config/map_users.h"

namespace quoris::server {
namespace {

using topology::ClusterMap;
using topology::Setting;

class DifferenceFinder {
 public:
  using Found = std::optional<SettingDifference>;

  DifferenceFinder(const ClusterMap& map, const topology::Member& self,
                   const access::UserConfiguration& users)
      : map_(map), self_(self), users_(users), adopted_(topology::adopted_in(map)) {}

  [[nodiscard]] Found find(const Setting& declared) const {
    const SettingRow& row = *find_setting(declared.name);
    switch (declared_kind(row)) {
      case DeclaredKind::cluster_wide:
        if (row.name == topology::kBootstrapExpectSetting && !topology::is_forming(map_)) break;
        return in_value(declared, value_in_map(map_, row, self_.number), is_new(declared));
      case DeclaredKind::placement:
        return in_value(declared, value_in_map(map_, row, self_.number),
                        adopted_ && std::ranges::count(topology::adopted_placement(map_, self_),
                                                       declared) == 0);
      case DeclaredKind::password:
        return in_password(declared);
      case DeclaredKind::users:
        return in_users();
      case DeclaredKind::source:
        return in_value(declared, source_in_force(map_), is_new(declared));
      case DeclaredKind::local:
        // Never pending, because nodes may differ in these settings for good.
        for (const ConfigEntry& entry : config_entries(map_)) {
          if (entry.name == row.name) return in_value(declared, entry.value, false);
        }
    }
    return std::nullopt;
  }

 private:
  // Before the migration no declaration counts as new.
  [[nodiscard]] bool is_new(const Setting& declared) const {
    return adopted_ && !adopted_->has(declared);
  }

  [[nodiscard]] std::string_view awaited(const Setting& declared) const {
    const std::string_view obstacle = adoption_obstacle(map_, declared);
    if (!obstacle.empty()) return obstacle;
    const bool is_own = declared_kind(*find_setting(declared.name)) == DeclaredKind::placement;
    return is_own ? "the leader is about to change it" : "the members don't agree yet";
  }

  [[nodiscard]] Found in_value(const Setting& declared, const std::optional<std::string>& in_force,
                               bool is_pending) const {
    if (!in_force || *in_force == declared.value) return std::nullopt;
    std::string text = fmt::format("configured {} {}: the cluster-wide value is {}", declared.name,
                                   shown_word(declared.value), shown_word(*in_force));
    if (is_pending) text += fmt::format(", because {}", awaited(declared));
    return SettingDifference{.text = std::move(text), .is_pending = is_pending};
  }

  [[nodiscard]] Found in_password(const Setting& declared) const {
    const std::optional<access::User> user = default_user_in(map_);
    if (!user) return std::nullopt;
    const auto difference = [](std::string_view clause, bool is_pending) {
      return SettingDifference{.text = fmt::format("configured requirepass: {}", clause),
                               .is_pending = is_pending};
    };
    if (!user->is_enabled()) return difference("the default user is off", false);
    if (std::ranges::count(user->password_hashes(), declared.value) > 0) {
      if (user->password_hashes().size() == 1) return std::nullopt;
      return difference("the default user also has other passwords", false);
    }
    if (is_new(declared)) {
      return difference("it replaces the default user's password once all members have it", true);
    }
    return difference("the default user lacks this password; if it was revoked, replace it here",
                      !adopted_ || adopted_->has_unapplied_password);
  }

  [[nodiscard]] Found in_users() const {
    if (const access::UserEdit edit = pending_user_edit(map_, users_); !edit.empty()) {
      return SettingDifference{
          .text = fmt::format("configured ACL users: {} change and {} are deleted once all members "
                              "have these users, if they fit a cluster's limits",
                              edit.lines.size(), edit.removed.size()),
          .is_pending = true};
    }
    const UserComparison users = compare_users(map_, users_.lines);
    if (users.differing == 0 && users.undeclared == 0) return std::nullopt;
    return SettingDifference{
        .text = fmt::format("configured ACL users: the cluster's users apply ({} different or "
                            "missing, {} more)",
                            users.differing, users.undeclared)};
  }

  const ClusterMap& map_;
  const topology::Member& self_;
  const access::UserConfiguration& users_;
  std::optional<topology::Adopted> adopted_;
};

}  // namespace

std::vector<SettingDifference> find_differences(const ClusterMap& map, const topology::Member& self,
                                                const topology::Declaration& declaration,
                                                const access::UserConfiguration& users) {
  const DifferenceFinder finder(map, self, users);
  std::vector<SettingDifference> differences;
  for (const Setting& declared : declaration) {
    if (auto difference = finder.find(declared)) differences.push_back(*std::move(difference));
  }
  return differences;
}

std::string describe_undeclared_values(const ClusterMap& map) {
  const std::optional<topology::Adopted> adopted = topology::adopted_in(map);
  if (!adopted) return {};
  topology::Declaration undeclared = adopted->values;
  std::erase_if(undeclared, [&map](const Setting& last) {
    const SettingRow* const row = find_setting(last.name);
    return row == nullptr || declared_kind(*row) != DeclaredKind::cluster_wide ||
           last.name == topology::kBootstrapExpectSetting ||
           is_default_in_cluster(*row, last.value) ||
           value_in_map(map, *row, topology::kNoNode) != last.value;
  });
  for (const topology::Member& member : map.members) {
    if (!counts_for_adoption(member)) continue;
    const auto declaration = topology::declaration_of(map, member);
    if (!declaration) return {};
    std::erase_if(undeclared, [&declaration](const Setting& last) {
      return topology::declared_value(*declaration, last.name) != nullptr;
    });
    if (undeclared.empty()) return {};
  }
  std::vector<std::string> values;
  values.reserve(undeclared.size());
  for (const Setting& last : undeclared) {
    values.push_back(fmt::format("{} {}", last.name, shown_word(last.value)));
  }
  return fmt::format("no node is configured with {} any more, but that stays in effect",
                     join_strings(values, " or "));
}

std::string describe_differing_passwords(const ClusterMap& map) {
  std::map<std::string, std::vector<std::string_view>> holders;
  for (const topology::Member& member : map.members) {
    const auto declaration = topology::declaration_of(map, member);
    if (!declaration || !counts_for_adoption(member)) continue;
    const std::string* password = topology::declared_value(*declaration, kChangedPassword);
    if (password == nullptr) password = topology::declared_value(*declaration, kPasswordSetting);
    holders[password != nullptr ? *password : std::string()].emplace_back(member.name);
  }
  if (holders.size() < 2) return {};
  std::vector<std::string> groups;
  groups.reserve(holders.size());
  for (const auto& [password, names] : holders) {
    groups.push_back(fmt::format("{} on {}", password.empty() ? "none" : "one value",
                                 join_strings(names, ", ")));
  }
  // The smallest group comes first, because a long detail is cut off.
  std::ranges::sort(groups, {},
                    [](const std::string& group) { return std::pair(group.size(), group); });
  return fmt::format("requirepass differs ({})", join_strings(groups, "; "));
}

}  // namespace quoris::server
