// MapUsers: the users that a cluster's map has, so that each node has the same.
//
// One setting of the map for each user, with his line (access/user_lines.h) under a name that comes
// from his, and one that says that the map has the users. Until somebody has changed one for all,
// each node goes by those of its own start. A default user who isn't in the map is as `requirepass`
// of each node says. Another setting says that a user has had a rate or consistency levels.
// Limits: kUsersMax, a line has to fit into a setting, and all lines into kBytesMax.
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
  // A newcomer is told the whole map in one message (bus::kFrameBytesMax), functions and all. More:
  // nobody could join any more.
  static constexpr size_t kBytesMax = size_t{256} << 10;

  MapUsers(Modules& node, member::Member& cluster) : node_(node), cluster_(cluster) {}

  // Takes over what a newer map has, unless a command or a script runs.
  void look();

  // Changes a user by rules, as those of ACL SETUSER: upon what the map says of him when they get
  // there, so that of two clients neither takes back what the other has done.
  void apply(NodeContext& context, std::string_view name, std::span<const std::string_view> rules);

  // Writes users into the map as they are to be, and takes others out. The client is answered when
  // this node has it so; with OK where no `reply` is given.
  void change(NodeContext& context, std::vector<access::User> changed,
              std::vector<std::string> removed, std::function<void(resp::ReplyWriter&)> reply = {});

 private:
  struct Draft;

  // False, and an error is written: no user can be changed as things are.
  [[nodiscard]] bool may_change(NodeContext& context) const;
  // The users of this node that the map is to get with its first ones, but for the `named`.
  [[nodiscard]] std::vector<access::User> own_users(std::span<const std::string> named) const;
  // As the map has him, or this node's own if the map has no users yet; else a new one.
  [[nodiscard]] access::User find_in(const topology::ClusterMap& map, std::string_view name) const;
  // What becomes of a user who is changed by rules, upon the map as it is.
  void draw_up(Draft& draft, const topology::ClusterMap& map) const;

  Modules& node_;
  member::Member& cluster_;
  LogIndex seen_{0};
  std::string lines_;  // of all users, as they were taken over last
};

// Then `requirepass` says nothing.
[[nodiscard]] bool has_default_user_in_map(Modules& node);

// The users of the start, for a cluster that this node founds.
[[nodiscard]] std::vector<topology::Setting> users_to_found_with(const SettingValues& values);

}  // namespace quoris::server
