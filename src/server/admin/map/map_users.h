// MapUsers: keeps the ACL users in the cluster map, so that all nodes have the same.
//
// Each user is one setting, whose value is the ACL line (access/user_lines.h) and whose name is
// derived from the user name. One more setting marks that the map holds the users, and another that
// some user has had a rate limit or consistency levels. Until the first cluster-wide change, each
// node uses its startup users. If the default user is not in the map, each node's `requirepass`
// applies. Limits: kUsersMax users, one setting per line, and kBytesMax for all lines.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "access/user.h"
#include "cluster/topology/cluster_map.h"
#include "resp/reply_writer.h"
#include "server/settings/settings.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

class NodeContext;
struct Modules;

class MapUsers {
 public:
  static constexpr size_t kUsersMax = 500;
  // A joining node gets the whole map, including functions, in one message (bus::kFrameBytesMax).
  // With a higher limit, the map could grow too large for any node to join.
  static constexpr size_t kBytesMax = size_t{256} << 10;

  MapUsers(Modules& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Applies the users of a newer map. Does nothing while a command or a script runs.
  void refresh();

  // Applies ACL SETUSER rules to a user. They apply to the user's latest entry in the map, so
  // concurrent clients do not overwrite each other's changes.
  void apply(NodeContext& context, std::string_view name, std::span<const std::string_view> rules);

  // Stores the `changed` users in the map and deletes the `removed` ones. Once this node has
  // applied that, the client gets OK or what `reply` writes.
  void change(NodeContext& context, std::vector<access::User> changed,
              const std::vector<std::string>& removed,
              std::function<void(resp::ReplyWriter&)> reply = {});

 private:
  struct Draft;

  // Writes an error and returns false if users cannot be changed now.
  [[nodiscard]] bool may_change(NodeContext& context) const;
  // Returns the local users, except `named`, to add to a map that has no users yet.
  [[nodiscard]] std::vector<access::User> own_users(std::span<const std::string> named) const;
  // Returns the user from the map, the local one if the map has no users yet, or else a new one.
  [[nodiscard]] access::User find_in(const topology::ClusterMap& map, std::string_view name) const;
  // Applies the draft's rules to the user in `map`, and stores the result in the draft.
  void draw_up(Draft& draft, const topology::ClusterMap& map) const;

  Modules& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
  std::string lines_;  // the ACL lines of all users, as last applied
};

// Returns true if the map defines the default user, in which case `requirepass` has no effect.
[[nodiscard]] bool has_default_user_in_map(Modules& node);

// Returns the startup users as map settings, for a cluster that this node bootstraps.
[[nodiscard]] std::vector<topology::Setting> users_to_found_with(const SettingValues& values);

}  // namespace quoris::server
