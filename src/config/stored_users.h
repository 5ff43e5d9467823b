// StoredUsers: quoris.users, in which a standalone node keeps its users. Part of data format 14.
//
// The file exists from the first change of a user on. Beside the users, it records the `user` lines
// or the ACL file and `requirepass` as they were last seen. A start applies only what has been
// edited there since, so it undoes no command. From format 15 on, the file also has the deletions.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "access/user_edits.h"
#include "base/disk.h"
#include "base/result.h"
#include "server/settings/settings.h"

namespace quoris::topology {
struct ClusterMap;
}

namespace quoris::server {

struct NodeView;

class StoredUsers {
 public:
  // `node` must outlive this object. REQUIRES: it is standalone.
  explicit StoredUsers(NodeView& node);

  // Puts the stored users in force. Fails if the file is unreadable, because revoked users would
  // return without it. REQUIRES: there are no sessions yet.
  [[nodiscard]] Status load();

  // Writes the users durably, if they have changed. After an error, tick() tries again.
  [[nodiscard]] Status store();

  // These users are about to be deleted.
  void note_deletion(const std::vector<std::string>& names);

  // The tags of the users that have a line in the configuration.
  [[nodiscard]] const std::string& configured_names() const { return configured_.names; }

  // The ACL file now has these lines.
  void note_acl_file(std::span<const std::string> lines);
  // CONFIG REWRITE has written the config file.
  void note_config_rewrite();

  // Called once a second.
  void tick();

 private:
  [[nodiscard]] Status write();

  NodeView& node_;
  const access::UserConfiguration started_with_;
  // The next start takes no line or password for edited that these have.
  access::ConfiguredUsers configured_;
  std::string passwords_;    // tags
  uint64_t stored_version_;  // Rights::version()
  bool has_file_ = false;
  bool is_outdated_ = false;  // the file lacks a change
};

struct UsersAtStart {
  std::vector<std::string> lines{};  // with the default user, unless it is as `requirepass` says
  std::string deletions{};           // encoded (deleted_users.h)
};

// Returns the users that a start with these settings puts in force, or nothing if the data
// directory has none.
[[nodiscard]] Result<std::optional<UsersAtStart>> stored_users_at_start(
    Disk& disk, const SettingValues& values);

// Names of users.
struct UserChanges {
  std::vector<std::string> added{};
  std::vector<std::string> removed{};
  std::vector<std::string> changed{};
};

// Returns which users a start with these settings would add, remove or change, and changes nothing.
// `map` is a member's last cluster map, or null for a standalone node. A member's changes happen
// once all members have these settings. REQUIRES: load_users() has read the settings' users.
[[nodiscard]] Result<UserChanges> users_changed_by_start(Disk& disk, const SettingValues& values,
                                                         const topology::ClusterMap* map);

}  // namespace quoris::server
