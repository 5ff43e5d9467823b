// The users that a start is given: `user` lines of its settings, or an ACL file.
//
// Read before anything else begins, so that a mistake in them ends the start.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "access/user_edits.h"
#include "base/result.h"
#include "server/settings/settings_table.h"

namespace quoris::server {

// Where `aclfile` stands. As in Redis a relative path begins at the data directory. Empty: there is
// none.
[[nodiscard]] std::string acl_path(const SettingValues& values);

using ReadFile = std::function<Result<std::string>(const std::string& path)>;

// Puts them into the settings, each as one line (access/user_lines.h). The lines lack the channel
// rules that only `acl-pubsub-default` implies.
[[nodiscard]] Status load_users(Settings& settings, const ReadFile& read);

// Completes those lines. REQUIRES: `acl-pubsub-default` still has the value of the start.
[[nodiscard]] access::UserConfiguration user_configuration(const SettingValues& values);

// Returns the lines that the ACL file has for these users now. Leaves out what it can't read.
[[nodiscard]] std::vector<std::string> lines_in_acl_file(const SettingValues& values,
                                                         const ReadFile& read,
                                                         const std::vector<std::string>& names);

}  // namespace quoris::server
