// MapUsers: keeps the ACL users in the cluster map, so that all nodes have the same.
//
// Each user is one setting, whose value is the ACL line (access/user_lines.h) and whose name is
// derived from the user name. One more setting marks that the map holds the users, and another that
// some user has had a rate limit or consistency levels. Until the first cluster-wide change, each
// node uses its startup users. If the default user is not in the map, each node's `requirepass`
// applies. Limits: kUsersMax users, one setting per line, and kBytesMax for all lines.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "access/user.h"
#include "access/user_edits.h"
#include "cluster/topology/map_change.h"
#include "config/deleted_users.h"
#include "resp/reply_writer.h"
#include "server/exec/node_context.h"

namespace quoris::member {
class Member;
}

namespace quoris::server {

struct NodeView;

class MapUsers {
 public:
  static constexpr size_t kUsersMax = 500;
  // A joining node gets the whole map, including functions, in one message (bus::kFrameBytesMax).
  // With a higher limit, the map could grow too large for any node to join.
  static constexpr size_t kBytesMax = size_t{256} << 10;

  // True if these ACL lines are within the limits.
  [[nodiscard]] static bool can_hold(std::span<const std::string> lines);

  MapUsers(NodeView& node, member::Member& cluster);

  // Applies the users of a newer map. Does nothing while a command or a script runs.
  void refresh();
  // Applies the users of `map`. `before` is the version of the map that was applied last.
  void load(const topology::ClusterMap& map, LogIndex before);

  // Applies ACL SETUSER rules to a user. They apply to the user's latest entry in the map, so
  // concurrent clients do not overwrite each other's changes. `on_applied` precedes the OK.
  void apply(ContextOf<NodeView> context, std::string_view name,
             std::span<const std::string_view> rules, std::function<void()> on_applied = {});

  // Stores the `changed` users in the map and deletes the `removed` ones. Once the members have
  // that on disk, the client gets OK or what `reply` writes. `records` are stored last.
  void change(ContextOf<NodeView> context, std::vector<access::User> changed,
              const std::vector<std::string>& removed,
              std::function<void(resp::ReplyWriter&)> reply = {},
              std::span<const topology::SetSetting> records = {});

  // Returns the version of the map whose users are in force.
  [[nodiscard]] LogIndex seen() const { return seen_; }

  [[nodiscard]] const access::UserConfiguration& started_with() const { return started_with_; }

 private:
  struct Draft;

  // Writes an error and returns false if users cannot be changed now.
  [[nodiscard]] bool may_change(ContextOf<NodeView> context) const;
  // Returns the local users, except `named`, to add to a map that has no users yet.
  [[nodiscard]] std::vector<access::User> own_users(std::span<const std::string> named) const;
  // Returns the user from the map, the local one if the map has no users yet, or else a new one.
  [[nodiscard]] access::User find_in(const topology::ClusterMap& map, std::string_view name) const;
  // Applies the draft's rules to the user in `map`, and stores the result in the draft.
  void draw_up(Draft& draft, const topology::ClusterMap& map) const;

  NodeView& node_;
  member::Member& cluster_;
  const access::UserConfiguration started_with_;
  LogIndex seen_{0};
  std::string lines_;                           // the ACL lines of all users, as last applied
  std::string declared_password_;               // the hash of `requirepass` at the start, or empty
  std::vector<std::string> pending_passwords_;  // as last applied
};

// Returns true if the map defines the default user. No node's `requirepass` applies then.
[[nodiscard]] bool has_default_user_in_map(NodeView& node);

[[nodiscard]] std::optional<access::User> default_user_in(const topology::ClusterMap& map);

// Returns the change that applies ACL rules to the map's default user, if there is one. Rules that
// don't apply, such as the removal of a password that the user lacks, are skipped.
[[nodiscard]] std::optional<topology::MapChange> change_default_user(
    const topology::ClusterMap& map, std::span<const std::string> rules);

[[nodiscard]] std::vector<std::string> user_lines_in(const topology::ClusterMap& map);

[[nodiscard]] UserDeletions deletions_in(const topology::ClusterMap& map);

// Returns the deletions of `map`, with those of these names.
[[nodiscard]] UserDeletions deletions_after(const topology::ClusterMap& map,
                                            std::span<const std::string> names);

// Returns nothing if the map has these deletions already.
[[nodiscard]] std::optional<topology::MapChange> store_deletions(const topology::ClusterMap& map,
                                                                 const UserDeletions& deletions);

// Returns the changes that make the edit, deletions first.
[[nodiscard]] std::vector<topology::SetSetting> settings_for(const topology::ClusterMap& map,
                                                             const access::UserEdit& edit);

struct UserComparison {
  size_t differing = 0;   // given users that the map lacks, or has with other rules
  size_t undeclared = 0;  // other users in the map, apart from the default user
};

// Compares ACL lines with the map. There is no difference while each node uses its own users.
[[nodiscard]] UserComparison compare_users(const topology::ClusterMap& map,
                                           std::span<const std::string> lines);

// Returns these users as map settings, for a cluster that this node bootstraps.
[[nodiscard]] std::vector<topology::Setting> users_to_found_with(
    std::span<const std::string> lines);

}  // namespace quoris::server
