#include "program/users_check.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "base/join_strings.h"
#include "cluster/control/identity/set_aside.h"
#include "cluster/topology/declarations.h"
#include "cluster/topology/features.h"
#include "config/declared/declaration.h"
#include "config/stored_users.h"

namespace quoris::program {
namespace {

bool declares_users_elsewhere(const topology::ClusterMap& map, NodeNumber self) {
  return std::ranges::any_of(map.members, [&](const topology::Member& member) {
    const auto declaration = topology::declaration_of(map, member);
    return member.number != self && declaration &&
           topology::declared_value(*declaration, server::kUserLinesSetting) != nullptr;
  });
}

std::string describe_user_changes(const server::UserChanges& changes) {
  std::vector<std::string> parts;
  if (!changes.added.empty()) parts.push_back("add " + join_strings(changes.added, ", "));
  if (!changes.removed.empty()) parts.push_back("delete " + join_strings(changes.removed, ", "));
  if (!changes.changed.empty()) parts.push_back("change " + join_strings(changes.changed, ", "));
  return join_strings(parts, " and ");
}

}  // namespace

Status check_users(Disk& disk, server::Settings& settings) {
  const server::SettingValues& values = settings.values();
  const auto read = control::read_node_file(disk, values.data_dir);
  if (!read) return read.error();
  std::optional<topology::ClusterMap> map;
  bool is_upgrade = false;
  if (const std::optional<control::NodeFile>& file = *read) {
    map = control::readable_map(disk, values.data_dir, file->number, raft::ShortLog::accepted);
    // A cluster may have its users in the configuration of only some members.
    if (!map || (values.users.empty() && declares_users_elsewhere(*map, file->number))) return ok();
    is_upgrade = !supports(*map->find(file->number), topology::Feature::stored_adopted_users);
  }
  const auto changes = server::users_changed_by_start(disk, values, map ? &*map : nullptr);
  if (!changes) return changes.error();
  const std::string what = describe_user_changes(*changes);
  if (what.empty()) return ok();
  if (is_upgrade) {
    return Error{Errc::invalid_argument,
                 fmt::format("the upgrade would apply the configured ACL users, and so {}. Before "
                             "it, make the configuration and the cluster agree: correct the "
                             "configuration, or run ACL SETUSER, ACL DELUSER or ACL LOAD",
                             what)};
  }
  settings.add_warning(fmt::format("the configured ACL users will {}{}", what,
                                   map ? ", once all members have them" : ""));
  return ok();
}

}  // namespace quoris::program
